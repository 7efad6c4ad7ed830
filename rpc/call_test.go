package rpc

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/raft"
)

// These tests check that every call ends exactly once, and that calls without a reply use limited memory.

func TestCallbackOfARejectedCallRunsOutsideTheMethod(t *testing.T) {
	client := newClient(t, node2Addr, Options{Dial: refuseEveryDial})
	callNonMember := func() error {
		returned := make(chan struct{})
		ended := make(chan error)
		client.AppendEntries(node3, heartbeat(), func(_ raft.AppendEntriesReply, err error) {
			<-returned // A callback that ran inside AppendEntries would deadlock here.
			ended <- err
		})
		close(returned)
		return <-ended
	}

	err := callNonMember()
	assert.ErrorIs(t, err, errNotMember)

	client.Close()
	err = callNonMember()
	assert.ErrorIs(t, err, errClosed)
}

func TestClientCloseEndsPendingCallsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, network := newClientWithoutServer(t)
		network.serveOnlyHandshakes(t)
		var calls []<-chan outcome[raft.AppendEntriesReply]
		for range 100 {
			calls = append(calls, startCall(client.AppendEntries, heartbeat()))
		}
		synctest.Wait()
		began := time.Now()

		client.Close()

		for _, ended := range calls {
			require.Len(t, ended, 1, "the callback must have run when Close returns")
			assert.ErrorIs(t, awaitError(ended), errClosed)
		}
		assert.Zero(t, time.Since(began))
	})
}

func TestEveryCallEndsOnceWhileConnectionsBreak(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const (
			calls         = 5000
			callsPerBreak = 100
			maxInFlight   = 32
		)
		client, network := newClientWithoutServer(t)
		server := newServer(stubHandler{})
		serve(t, server, network)
		timesEnded := make([]atomic.Int32, calls)
		var succeeded atomic.Int32
		var pending sync.WaitGroup
		permits := make(chan struct{}, maxInFlight)

		for i := range calls {
			permits <- struct{}{}
			pending.Add(1)
			client.AppendEntries(node2, heartbeat(), func(_ raft.AppendEntriesReply, err error) {
				isRepeat := timesEnded[i].Add(1) > 1
				if isRepeat {
					return
				}
				if err == nil {
					succeeded.Add(1)
				}
				<-permits
				pending.Done()
			})
			if (i+1)%callsPerBreak == 0 {
				closeAcceptedConns(server)
			}
		}
		pending.Wait()
		client.Close()

		for i := range timesEnded {
			require.EqualValues(t, 1, timesEnded[i].Load(), "call %d must end exactly once", i)
		}
		assert.Greater(t, succeeded.Load(), int32(calls/10), "calls must succeed between the breaks")
	})
}

func closeAcceptedConns(server *Server) {
	server.mu.Lock()
	defer server.mu.Unlock()
	for _, accepted := range server.conns {
		accepted.conn.Close()
	}
}

func TestCallIsRejectedWhileTooManyArePending(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, network := newClientWithoutServer(t)
		network.serveOnlyHandshakes(t)
		for range maxPendingCalls {
			startCall(client.AppendEntries, heartbeat())
		}

		err := sendHeartbeat(client)
		assert.ErrorIs(t, err, errBusy)

		// Once the pending calls have timed out and the backoff has passed, a new call is sent. It times out too.
		time.Sleep(defaultCallTimeout + 100*time.Millisecond)
		err = sendHeartbeat(client)
		assert.ErrorIs(t, err, errTimeout)
	})
}

// net/rpc keeps a call until its reply arrives, even after a timeout. Only closing the connection frees the call.
func TestClientClosesAConnectionWithTooManyMissingReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const (
			rounds             = maxMissingReplies / maxPendingCalls
			heartbeatsPerRound = maxPendingCalls - 1 // This leaves room for a TimeoutNow.
			leftUntilLimit     = maxMissingReplies - rounds*heartbeatsPerRound
		)
		client, network := newClientWithoutServer(t)
		go replyOnlyToTimeoutNow(t, network)
		// In each round, all heartbeats time out. One reply meanwhile keeps the connection from counting as silent.
		for range rounds {
			for range heartbeatsPerRound {
				startCall(client.AppendEntries, heartbeat())
			}
			time.Sleep(defaultCallTimeout / 2)
			_, err := callAndWait(client.TimeoutNow, raft.TimeoutNowArgs{Term: 1, LeaderID: node1})
			require.NoError(t, err)
			time.Sleep(defaultCallTimeout/2 + 100*time.Millisecond)
		}

		for range leftUntilLimit + 1 {
			startCall(client.AppendEntries, heartbeat())
		}
		synctest.Wait()
		err := sendHeartbeat(client)

		assert.ErrorIs(t, err, errMissingReplies)
	})
}

// replyOnlyToTimeoutNow serves one connection. Unlike a real Server, it has no limit on missing replies.
func replyOnlyToTimeoutNow(t *testing.T, network *testNetwork) {
	conn := network.acceptHandshake(t)
	reply := Encode(nil, raft.TimeoutNowReply{Term: 1})
	for {
		request, err := conn.readFrame()
		if err != nil {
			return
		}
		if request.kind == kindTimeoutNowArgs {
			conn.Write(encodeFrame(t, kindTimeoutNowReply, request.seq, reply))
		}
	}
}

// A follower whose disk hangs replies to heartbeats, but never to entries. Its connection stays open, so net/rpc
// keeps the unanswered calls. These calls must not keep their entries in memory.
func TestCallThatTimedOutReleasesItsArguments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, network := newClientWithServer(t, stubHandler{
			onAppendEntries: func(args raft.AppendEntriesArgs, reply func()) {
				if len(args.Entries) == 0 {
					reply()
				}
			},
		})
		args := requestWithEntry(1000)
		entryData := weak.Make(&args.Entries[0].Data[0])
		ended := make(chan error)

		client.AppendEntries(node2, args, func(_ raft.AppendEntriesReply, err error) {
			runtime.KeepAlive(args) // A replica's callback also refers to the arguments.
			ended <- err
		})
		time.Sleep(defaultCallTimeout / 2)
		require.NoError(t, sendHeartbeat(client))
		require.ErrorIs(t, <-ended, errTimeout)
		require.NoError(t, sendHeartbeat(client))
		require.Equal(t, 1, network.dialCount(), "the connection must stay open")

		runtime.GC()
		assert.Nil(t, entryData.Value(), "the entry must have been garbage collected")
	})
}
