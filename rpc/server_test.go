package rpc

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/tests/testkit"
)

func TestHelloIsRefusedWithAReason(t *testing.T) {
	for name, c := range map[string]struct {
		me     Identity
		to     raft.NodeID
		reason string
	}{
		"another cluster": {Identity{"91bc00ffee", n1}, n3, "cluster ID mismatch: node1 belongs to 91bc…, and node2 to 3f2a…"},
		"recovered": {Identity{"91bc00ffee", n1}, n2, "two clusters: node2 left 91bc… when it was recovered, and is in 3f2a… now. " +
			"Keep one of them; stop the servers of the other, and empty their data directories"},
		"like cluster":      {Identity{"3f2axxxxxx", n1}, n3, "cluster ID mismatch: node1 belongs to 3f2axxxxxx, and node2 to " + testCluster},
		"wrong destination": {identity(n1), n3, "wrong destination: node1 expected node3.cccccc, this server is node2.bbbbbb"},
		"own id":            {identity(n2), n2, "duplicate ID: the caller claims to be node2.bbbbbb, which is this server"},
	} {
		t.Run(name, func(t *testing.T) {
			withServer(t, func(t *testing.T, n *network) {
				s := n.connect(t)
				var refused *RefusedError
				require.ErrorAs(t, s.handshake(hello{cluster: c.me.Cluster, from: c.me.Self, to: c.to}, newestVersion), &refused)
				assert.Equal(t, c.reason, refused.Reason)
				s.requireClosed()
				assert.Equal(t, refused, Meet(c.me, identity(n2), c.to), "without a connection, too")
			})
		})
	}
	assert.NoError(t, Meet(identity(n1), identity(n2), n2))
}

func TestOnlyALeaderThatLooksForThisNameIsARival(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := raft.NodeID("node2.before")
		for _, c := range []struct {
			hello hello
			rival bool
		}{
			{hello{"91bc00ffee", n1, old, forRaft, true, ""}, true},
			{hello{"91bc00ffee", n1, old, forRaft, false, ""}, false}, // it may have no majority
			{hello{"91bc00ffee", n1, n2, forRaft, true, ""}, false},   // this server left that cluster by dbdb recover
			{hello{"91bc00ffee", n1, n3, forRaft, true, ""}, false},
			{hello{testCluster, n1, old, forRaft, true, ""}, false},
		} {
			s, rival := NewServer(identity(n2), answering{}, discard), false
			s.OnRival = func(cluster string, leader raft.NodeID) { rival = cluster == "91bc00ffee" && leader == n1 }
			near, far := net.Pipe()
			s.startConn(far)
			go io.Copy(io.Discard, near)
			near.Write(c.hello.encode(newestVersion))
			s.wg.Wait()
			assert.Equal(t, c.rival, rival, "%+v", c.hello)
		}
	})
}

func TestHelloOfAnotherVersionIsToldWhichVersionsDiffer(t *testing.T) {
	future := envelope([]byte("a payload of the future"), newestVersion+1)
	for version, buf := range map[string][]byte{fmt.Sprint(newestVersion + 1): future, "1": helloOfVersion1(t)} {
		withServer(t, func(t *testing.T, n *network) {
			s := n.connect(t)
			s.write(buf)
			_, payload, err := readEnvelope(s.in)
			require.NoError(t, err)
			w, err := decode[welcome](payload)
			require.NoError(t, err)
			assert.Regexp(t, fmt.Sprintf(`^unknown format version %s: node2 speaks version %d\b.* same dbdb`, version, newestVersion), w.reason)
			s.requireClosed()
		})
	}
}

// helloOfVersion1 is what a server of the first version sends: its golden file stays.
func helloOfVersion1(t *testing.T) []byte {
	dump, err := os.ReadFile("testdata/hello-version-1.hex")
	require.NoError(t, err)
	var buf []byte
	for line := range strings.Lines(string(dump)) {
		digits, _, _ := strings.Cut(line[8:], "|") // between the offset and the text
		bytes, err := hex.DecodeString(strings.Join(strings.Fields(digits), ""))
		require.NoError(t, err)
		buf = append(buf, bytes...)
	}
	require.EqualValues(t, 1, buf[len(envelopeMagic)])
	return buf
}

func TestConnectionWithoutAHelloIsClosedAtOnce(t *testing.T) {
	for name, bytes := range map[string]string{
		"HTTP":        "GET /raft HTTP/1.1\r\nHost: node1\r\n\r\n",
		"TLS":         "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03",
		"nearly":      "dbdb-rafT\x02",
		"zeros":       strings.Repeat("\x00", 100),
		"long hello":  envelopeMagic + "\x02\xff\xff",
		"wrong crc":   envelopeMagic + "\x02\x00\x00\x01\x02\x03\x04",
		"empty hello": string(envelope(nil, newestVersion)),
	} {
		t.Run(name, func(t *testing.T) {
			withServer(t, func(t *testing.T, n *network) {
				s, begin := n.connect(t), time.Now()
				go s.Write([]byte(bytes)) // the server may hang up before it has read all
				s.requireClosed()
				assert.Zero(t, time.Since(begin))
			})
		})
	}
}

// drip writes a byte a second until the connection is closed, and returns how long it was
// open.
func (c *rawConn) drip(data []byte) time.Duration {
	begin := time.Now()
	var writer sync.WaitGroup
	writer.Go(func() {
		for _, b := range data {
			if _, err := c.Write([]byte{b}); err != nil {
				return
			}
			time.Sleep(time.Second)
		}
	})
	c.requireClosed()
	open := time.Since(begin)
	writer.Wait()
	return open
}

func TestOneByteASecondIsTooSlow(t *testing.T) {
	chunk := frameOf(t, kindInstallSnapshotArgs, 1, EncodeInstallSnapshotArgs(nil, largestChunk()))
	withServer(t, func(t *testing.T, n *network) {
		assert.Equal(t, handshakeTimeout, n.connect(t).drip(hello{testCluster, n1, n2, forRaft, false, ""}.encode(newestVersion)))
		s := n.greet(t, n1, forSnapshots)
		time.Sleep(time.Hour) // an idle connection may stay
		assert.Equal(t, readStepTimeout, s.drip(chunk), "from the first byte of a frame on")
		s = n.greet(t, n1, forSnapshots)
		s.write(chunk[:headerBytes+readStepBytes])
		assert.Equal(t, readStepTimeout, s.drip(chunk[headerBytes+readStepBytes:]), "after the first piece")
	})
}

func TestSenderMustNotStopBetweenFragments(t *testing.T) {
	withServer(t, func(t *testing.T, n *network) {
		s := n.greet(t, n1, forRaft)
		message := heartbeatFrame(t, 1)
		s.write(frameOf(t, kindFragment, 0, message[:headerBytes]))
		s.requireFrame(kindAck)
		s.write(frameOf(t, kindFragment, 0, message[headerBytes:]))
		s.requireFrame(kindAppendEntriesReply)
		time.Sleep(time.Hour) // no deadline is left behind

		begin := time.Now()
		s.write(frameOf(t, kindFragment, 0, message[:headerBytes]))
		s.requireFrame(kindAck)
		s.requireClosed()
		assert.Equal(t, readStepTimeout, time.Since(begin))
	})
}

func TestFragmentsOfNoMessageEndTheConnection(t *testing.T) {
	for name, piece := range map[string][]byte{
		"too short": {1}, "too long": append(heartbeatFrame(t, 1), 0), "a wrong checksum": append([]byte{0, 0, 0, 4, 9, 9, 9, 9}, 1, 2, 3, 4),
		"longer than any message": {0xff, 0, 0, 0, 0, 0, 0, 0, 1},
	} {
		t.Run(name, func(t *testing.T) {
			withServer(t, func(t *testing.T, n *network) {
				s := n.greet(t, n1, forRaft)
				s.write(frameOf(t, kindFragment, 0, piece))
				s.requireClosed()
			})
		})
	}
}

func TestFrameMayTakeItsTimeWhileItMakesProgress(t *testing.T) {
	withServer(t, func(t *testing.T, n *network) {
		s, begin := n.connect(t), time.Now() // of a version that sends no fragments
		require.NoError(t, s.handshake(hello{testCluster, n1, n2, forSnapshots, false, ""}, raft.OldestVersion))
		for rest := frameOf(t, kindInstallSnapshotArgs, 1, EncodeInstallSnapshotArgs(nil, largestChunk())); len(rest) > 0; {
			time.Sleep(readStepTimeout - time.Second)
			piece := min(readStepBytes, len(rest))
			s.write(rest[:piece])
			rest = rest[piece:]
		}
		s.requireFrame(kindInstallSnapshotReply)
		assert.Greater(t, time.Since(begin), time.Minute)
		time.Sleep(time.Hour) // no deadline is left behind
		s.write(heartbeatFrame(t, 2))
		s.requireFrame(kindAppendEntriesReply)
	})
}

func TestFrameOfImpossibleLengthEndsTheConnectionAtOnce(t *testing.T) {
	for _, length := range []uint32{0, 1, MaxFrameBytes + 1, 1 << 31, 1<<32 - 1} {
		withServer(t, func(t *testing.T, n *network) {
			s, begin := n.greet(t, n1, forRaft), time.Now()
			go s.Write(append(binary.BigEndian.AppendUint32(nil, length), 0, 0, 0, 0, byte(kindAppendEntriesArgs)))
			s.requireClosed()
			assert.Zero(t, time.Since(begin))
		})
	}
}

// 64 connections that each claim the largest frame and send a few bytes of it would
// take 1 GiB if the server believed them.
func TestClaimedLengthAllocatesLittle(t *testing.T) {
	withServer(t, func(t *testing.T, n *network) {
		before := allocated()
		for i := range 64 {
			s := n.greet(t, raft.NodeID("node"+string(rune('A'+i))), forRaft)
			s.write(append(binary.BigEndian.AppendUint32(nil, MaxFrameBytes), 0, 0, 0, 0, byte(kindAppendEntriesArgs), 1))
		}
		synctest.Wait()
		assert.Less(t, allocated()-before, uint64(64)*4*readStepBytes)
	})
}

func TestUnknownKindOfRequestIsAnsweredWithAnError(t *testing.T) {
	withServer(t, func(t *testing.T, n *network) {
		s := n.greet(t, n1, forRaft)
		s.write(frameOf(t, 99, 5, []byte("from the future")))
		f := s.requireFrame(kindError)
		assert.EqualValues(t, 5, f.seq)
		assert.Contains(t, string(f.payload), "99")
		s.write(heartbeatFrame(t, 6))
		s.requireFrame(kindAppendEntriesReply)
	})
}

func TestInvalidRequestNeverReachesTheHandler(t *testing.T) {
	hole := raft.AppendEntriesArgs{Term: 1, LeaderID: n1, Entries: []raft.Entry{{Index: 7, Term: 1}}}
	foreign := raft.AppendEntriesArgs{Term: 1, LeaderID: n3}
	for name, payload := range map[string][]byte{
		"garbage":                   []byte("garbage"),
		"a hole before the entries": EncodeAppendEntriesArgs(nil, hole),
		"another server's message":  EncodeAppendEntriesArgs(nil, foreign),
	} {
		t.Run(name, func(t *testing.T) { requireRefused(t, frameOf(t, kindAppendEntriesArgs, 1, payload)) })
	}
	good := heartbeatFrame(t, 1)
	for bit := 8 * lengthBytes; bit < 8*len(good); bit++ {
		bad := bytes.Clone(good)
		bad[bit/8] ^= 1 << (bit % 8)
		requireRefused(t, bad)
	}
}

// requireRefused checks that a frame ends the connection, and that the handler does not get it.
func requireRefused(t *testing.T, frame []byte) {
	unreachable := func(raft.AppendEntriesArgs, func(raft.AppendEntriesReply)) { panic("an invalid request") }
	inBubble(t, answering{appendEntries: unreachable}, func(t *testing.T, _ *Client, n *network) {
		s := n.greet(t, n1, forRaft)
		s.write(frame)
		s.requireClosed()
	})
}

func TestNewestFourConnectionsOfAPeerStay(t *testing.T) {
	for _, quiet := range []connKind{forRaft, forSnapshots} {
		withServer(t, func(t *testing.T, n *network) {
			stay := []*rawConn{n.greet(t, n1, quiet)} // the two kinds are counted apart
			var all []*rawConn
			for range 100 {
				all = append(all, n.greet(t, n1, forSnapshots-quiet))
				synctest.Wait()
			}
			for _, s := range all[:96] {
				s.requireClosed()
			}
			for _, s := range append(stay, all[96:]...) {
				s.write(heartbeatFrame(t, 1))
				s.requireFrame(kindAppendEntriesReply)
			}
		})
	}
}

func TestSilentConnectionsDoNotLockAMemberOut(t *testing.T) {
	withServer(t, func(t *testing.T, n *network) {
		// The server accepts the connections of one instant in any order, so each group waits for the one before it.
		first := n.connect(t)
		synctest.Wait()
		for range 2 * defaultMaxConns {
			n.connect(t)
		}
		synctest.Wait()
		begin := time.Now()
		n.greet(t, n1, forRaft)
		first.requireClosed()
		assert.Zero(t, time.Since(begin), "the oldest had to go before its hello timed out")
	})
}

// Otherwise a flood takes all file descriptors, and the log stops the node.
func TestOldestConnectionIsClosedBeforeTheNextIsAccepted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewServer(identity(n2), answering{}, discard)
		defer s.Close()
		s.MaxConnections = 1
		_, oldest := net.Pipe()
		s.startConn(oldest)
		for range 100 {
			_, next := net.Pipe()
			s.startConn(next)
			require.ErrorIs(t, oldest.SetDeadline(time.Time{}), io.ErrClosedPipe)
			oldest = next
		}
	})
}

// Members connect again whenever a link breaks.
func TestClosedConnectionsLeaveRoomForOthers(t *testing.T) {
	withServer(t, func(t *testing.T, n *network) {
		for range defaultMaxConns + 1 {
			conn := n.greet(t, n1, forRaft)
			synctest.Wait()
			conn.Close()
		}
	})
}

func TestConnectionsBeyondTheLimitAreClosedWhenAllOthersSaidHello(t *testing.T) {
	withServer(t, func(t *testing.T, n *network) {
		for i := range defaultMaxConns {
			n.greet(t, raft.NodeID("x"+string(rune('a'+i%26))+string(rune('a'+i/26))), forRaft)
		}
		synctest.Wait()
		begin := time.Now()
		n.connect(t).requireClosed()
		assert.Zero(t, time.Since(begin))
	})
}

func TestFloodOfGarbageIsOneLineInTheLogAndThenACount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log testkit.Buffer
		n := newNetwork(t)
		s := NewServer(identity(n2), answering{}, log.Logger())
		go s.Serve(n)
		defer s.Close()
		for k, garbage := range []string{"GET / HTTP/1.1\r\n", "\x16\x03\x01"} {
			for range 50 {
				c := n.connect(t)
				go c.Write([]byte(garbage))
				c.requireClosed()
			}
			synctest.Wait()
			assert.Equal(t, k+1, strings.Count(log.String(), "\n"))
			time.Sleep(logInterval)
		}
		assert.Contains(t, log.String(), "suppressed=49")
	})
}

func TestCloseDoesNotWaitForRepliesThatNeverCome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		s := NewServer(identity(n2), silent, discard)
		served := make(chan error, 1)
		go func() { served <- s.Serve(n) }()
		c := n.greet(t, n1, forRaft)
		for seq := range uint64(10) {
			c.write(heartbeatFrame(t, seq))
		}
		synctest.Wait()
		begin := time.Now()
		s.Close()
		assert.NoError(t, <-served)
		assert.Zero(t, time.Since(begin))
		assert.NoError(t, s.Serve(newNetwork(t)), "a closed server serves nothing")
	})
}

func TestTooManyRequestsWithoutAReplyEndTheConnection(t *testing.T) {
	inBubble(t, silent, func(t *testing.T, _ *Client, n *network) {
		s := n.greet(t, n1, forRaft)
		for seq := range uint64(maxMissingReplies) {
			s.write(heartbeatFrame(t, seq))
		}
		synctest.Wait()
		s.write(heartbeatFrame(t, maxMissingReplies))
		s.requireClosed()
	})
}

func TestTooManyBytesWithoutAReplyEndTheConnection(t *testing.T) {
	inBubble(t, silent, func(t *testing.T, _ *Client, n *network) {
		s := n.greet(t, n1, forSnapshots)
		chunk := frameOf(t, kindInstallSnapshotArgs, 1, EncodeInstallSnapshotArgs(nil, largestChunk()))
		for range maxHandlerBytes/len(chunk) + 1 {
			s.write(chunk)
		}
		synctest.Wait()
		s.write(heartbeatFrame(t, 2))
		s.requireClosed()
	})
}

// What was answered does not count: else a long transfer would break in the middle.
func TestAnsweredRequestsDoNotCountAgainstTheLimits(t *testing.T) {
	inBubble(t, answering{}, func(t *testing.T, c *Client, n *network) {
		chunk := largestChunk()
		chunk.Size = 1 << 40
		for range maxHandlerBytes/raft.MaxChunkBytes + 2 {
			require.NoError(t, (<-start(c.InstallSnapshot, chunk)).err)
			chunk.Offset += raft.MaxChunkBytes
		}
		for range maxMissingReplies + 2 {
			require.NoError(t, callOnce(c))
		}
		assert.Equal(t, 2, n.dialled())
	})
}

// A follower syncs many requests at once; their replies leave together, each for its own
// request.
func TestRepliesThatComeTogetherAreAllSent(t *testing.T) {
	const requests = 200
	var waiting []func()
	wait := answering{appendEntries: func(a raft.AppendEntriesArgs, done func(raft.AppendEntriesReply)) {
		waiting = append(waiting, func() { answering{}.AppendEntries(a, done) })
	}}
	inBubble(t, wait, func(t *testing.T, _ *Client, n *network) {
		s := n.greet(t, n1, forRaft)
		for seq := range uint64(requests) {
			s.write(frameOf(t, kindAppendEntriesArgs, seq, EncodeAppendEntriesArgs(nil, raft.AppendEntriesArgs{Term: raft.Term(seq + 1), LeaderID: n1})))
		}
		synctest.Wait()
		for _, answer := range waiting {
			answer()
		}
		seen := map[uint64]bool{}
		for range requests {
			f := s.requireFrame(kindAppendEntriesReply)
			r, err := DecodeAppendEntriesReply(f.payload)
			require.NoError(t, err)
			assert.EqualValues(t, f.seq+1, r.Term)
			seen[f.seq] = true
		}
		assert.Len(t, seen, requests)
	})
}

// shortage is a listener that runs out of file descriptors twice.
type shortage struct {
	net.Listener
	left atomic.Int32
}

type temporary struct{ error }

func (temporary) Temporary() bool { return true }

func (s *shortage) Accept() (net.Conn, error) {
	if s.left.Add(-1) >= 0 {
		return nil, temporary{context.DeadlineExceeded}
	}
	return s.Listener.Accept()
}

func TestServerAcceptsAgainAfterAShortageOfFileDescriptors(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, c *Client, n *network) {
		l := &shortage{Listener: n}
		l.left.Store(2)
		serve(t, l, answering{})
		assert.NoError(t, callOnce(c))
	})
}
