package main

import (
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"dbdb/cmd/dbdb/cli"
	"dbdb/raft/wal"
	"dbdb/rpc"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// movedNode is node1 of three, with ports that the cluster does not know.
func movedNode(t *testing.T, h http.HandlerFunc) (*process, *quietBackend, *syncBuffer) {
	p, b, log := fakeNode(options{join: []string{stub(t, h)}, joinTimeout: 10 * time.Second, bind: "localhost", raftPort: 9, httpPort: 10})
	return p, b, log
}

// inviting starts a Raft port that takes each request to join, and returns the answer to GET
// /join that names it.
func inviting(t *testing.T) string {
	l, err := net.Listen("tcp", "localhost:0")
	require.NoError(t, err)
	s := rpc.NewServer(rpc.Identity{Cluster: "3f2a0000", Self: "node2.b"}, nil, slog.New(slog.DiscardHandler))
	s.OnRequest = func(_ []byte, done func([]byte)) { done([]byte("\x00\xc8{}")) } // status 200
	go s.Serve(l)
	t.Cleanup(s.Close)
	return `{"cluster":"3f2a0000","id":"node2.b","raftAddr":"` + l.Addr().String() + `"}`
}

var node1Identity = wal.Identity{Node: "node1", Instance: "a", Cluster: "3f2a0000"}

// The leader takes a moment to see that the old address does not answer.
func TestNewAddressIsSentAgainAfterTemporaryRefusal(t *testing.T) {
	t.Parallel()
	invitation := inviting(t)
	for _, code := range []string{"used_twice", "address_taken", "wrong_address"} {
		var asked atomic.Int32
		p, b, log := movedNode(t, func(w http.ResponseWriter, r *http.Request) {
			if asked.Add(1) == 1 {
				answering(409, `{"code":"`+code+`","detail":"node1 still answers"}`)(w, r)
				return
			}
			answering(200, invitation)(w, r)
		})
		assert.NoError(t, p.correctAddress(t.Context(), b))
		assert.Greater(t, asked.Load(), int32(1)) // more than twice if an answer takes seconds
		assert.Contains(t, log.String(), "the cluster has an outdated address for this node")
		assert.Equal(t, 1, strings.Count(log.String(), "the cluster has updated this node's address"))
	}
}

func TestNewAddressIsSentUntilThereIsALeader(t *testing.T) {
	t.Parallel()
	begin, invitation := time.Now(), inviting(t)
	p, b, log := movedNode(t, func(w http.ResponseWriter, r *http.Request) {
		if time.Since(begin) < 500*time.Millisecond {
			answering(503, `{"code":"no_leader","detail":"no leader"}`)(w, r)
			return
		}
		answering(200, invitation)(w, r)
	})
	p.o.joinTimeout = time.Millisecond
	assert.NoError(t, p.correctAddress(t.Context(), b))
	assert.Contains(t, log.String(), "the cluster has updated this node's address")
}

func TestOtherRefusalOfAddressIsFinalButEndsNoNode(t *testing.T) {
	var asked atomic.Int32
	p, b, log := movedNode(t, func(w http.ResponseWriter, r *http.Request) {
		asked.Add(1)
		answering(409, `{"code":"leader_unreachable","detail":"no way"}`)(w, r)
	})
	assert.NoError(t, p.correctAddress(t.Context(), b))
	assert.Equal(t, int32(1), asked.Load())
	assert.Contains(t, log.String(), `err="no way"`)
}

func TestNodeEndsIfItsOldAddressKeepsAnswering(t *testing.T) {
	t.Parallel()
	p, b, _ := movedNode(t, answering(409, `{"code":"used_twice","detail":"node1 still answers"}`))
	p.o.joinTimeout = 300 * time.Millisecond
	err := p.correctAddress(t.Context(), b)
	assert.EqualError(t, err, "node1 still answers")
	assert.Equal(t, 3, cli.Report(err, io.Discard))
}

func TestKnownAddressIsNotSentAgain(t *testing.T) {
	p, b, _ := movedNode(t, func(http.ResponseWriter, *http.Request) { t.Error("it asked") })
	b.info.Configuration.Members[0].RaftAddr, b.info.Configuration.Members[0].HTTPAddr = "localhost:9", "localhost:10"
	assert.NoError(t, p.correctAddress(t.Context(), b))
}

func TestAddressIsCorrectedWhenLogThatWasBehindHasAWrongOne(t *testing.T) {
	t.Parallel()
	invitation := inviting(t)
	p, b, log := movedNode(t, answering(200, invitation))
	b.info.Configuration.Members[0].RaftAddr, b.info.Configuration.Members[0].HTTPAddr = "localhost:9", "localhost:10"
	go p.keepAddress(t.Context(), b)
	time.Sleep(joinFirstPause / 2)
	require.Empty(t, log.String())
	b.mu.Lock()
	b.info.Configuration = threeVoters().Configuration
	b.mu.Unlock()
	eventually(t, "the new address is sent", func() bool {
		return strings.Contains(log.String(), "the cluster has updated this node's address")
	})
}
