package rpc

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/tests/simnet"
	"dbdb/tests/testkit"
)

func TestCallsBringBackTheirReplies(t *testing.T) {
	inBubble(t, answering{}, func(t *testing.T, c *Client, _ *network) {
		vote := <-start(c.RequestVote, raft.RequestVoteArgs{Term: 4, CandidateID: n1})
		assert.NoError(t, vote.err)
		assert.Equal(t, raft.RequestVoteReply{Term: 4, VoteGranted: true}, vote.reply)
		appended := <-start(c.AppendEntries, sampleAppend())
		assert.NoError(t, appended.err)
		assert.Equal(t, raft.AppendEntriesReply{Term: 9, Success: true}, appended.reply)
		chunk := <-start(c.InstallSnapshot, sampleChunk())
		assert.NoError(t, chunk.err)
		assert.Equal(t, raft.InstallSnapshotReply{Term: 9, Offset: 1<<20 + 7}, chunk.reply)
		timeoutNow := <-start(c.TimeoutNow, raft.TimeoutNowArgs{Term: 9, LeaderID: n1})
		assert.NoError(t, timeoutNow.err)
		assert.Equal(t, raft.TimeoutNowReply{Term: 9}, timeoutNow.reply)
		read := <-start(c.ReadIndex, raft.ReadIndexArgs{From: n1})
		assert.NoError(t, read.err)
		assert.Equal(t, raft.ReadIndexReply{Success: true, Index: 7}, read.reply)
	})
}

func TestHandlerMayKeepItsArguments(t *testing.T) {
	var entries []raft.AppendEntriesArgs
	var chunks []raft.InstallSnapshotArgs
	keep := answering{
		appendEntries: func(a raft.AppendEntriesArgs, done func(raft.AppendEntriesReply)) {
			entries = append(entries, a)
			answering{}.AppendEntries(a, done)
		},
		installSnapshot: func(a raft.InstallSnapshotArgs, done func(raft.InstallSnapshotReply)) {
			chunks = append(chunks, a)
			answering{}.InstallSnapshot(a, done)
		},
	}
	inBubble(t, keep, func(t *testing.T, c *Client, _ *network) {
		large := entryOf(3 << 20)
		large.Entries[0].Data[2<<20] = 7
		for _, a := range []raft.AppendEntriesArgs{sampleAppend(), large, heartbeat()} {
			require.NoError(t, (<-start(c.AppendEntries, a)).err)
		}
		for _, a := range []raft.InstallSnapshotArgs{sampleChunk(), lastChunk()} {
			require.NoError(t, (<-start(c.InstallSnapshot, a)).err)
		}
		assert.Equal(t, []raft.AppendEntriesArgs{sampleAppend(), large, heartbeat()}, entries)
		assert.Equal(t, []raft.InstallSnapshotArgs{sampleChunk(), lastChunk()}, chunks)
	})
}

// With a goroutine for each request, as package net/rpc starts it, 17,107 of 20,000 calls
// reached the handler out of order at window 2.
func TestCallsReachTheHandlerInTheirOrder(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, c *Client, n *network) {
		const calls, window = 20_000, 8
		var seen, disorder uint64 // one request comes at a time
		s := serve(t, n, answering{appendEntries: func(a raft.AppendEntriesArgs, done func(raft.AppendEntriesReply)) {
			if a.ReadRound != seen {
				disorder++
			}
			seen = a.ReadRound + 1
			answering{}.AppendEntries(a, done)
		}})
		places := make(chan struct{}, window)
		for i := range uint64(calls) {
			places <- struct{}{}
			a := heartbeat()
			a.ReadRound = i
			c.AppendEntries(n2, a, func(_ raft.AppendEntriesReply, err error) {
				<-places
				assert.NoError(t, err)
			})
		}
		for range window {
			places <- struct{}{}
		}
		s.Close()
		assert.Zero(t, disorder)
		assert.EqualValues(t, calls, seen)
	})
}

// The first message is sent in fragments.
func TestEntriesDoNotOvertakeALargeMessage(t *testing.T) {
	var seen []uint64
	note := answering{appendEntries: func(a raft.AppendEntriesArgs, done func(raft.AppendEntriesReply)) {
		seen = append(seen, a.ReadRound)
		answering{}.AppendEntries(a, done)
	}}
	inBubble(t, note, func(t *testing.T, c *Client, _ *network) {
		var ended []<-chan outcome[raft.AppendEntriesReply]
		for round, bytes := range []int{1 << 20, 1, 1 << 19, 1} {
			a := entryOf(bytes)
			a.ReadRound = uint64(round)
			ended = append(ended, start(c.AppendEntries, a))
		}
		for _, end := range ended {
			assert.NoError(t, (<-end).err)
		}
		assert.Equal(t, []uint64{0, 1, 2, 3}, seen)
	})
}

func TestCallThatCannotBeMadeEndsAfterItsMethod(t *testing.T) {
	c := newClient(t, "127.0.0.1:1", Options{})
	var mu sync.Mutex
	ended := make(chan error)
	for _, want := range []error{errNotMember, errClosed} {
		mu.Lock() // a callback inside the method would wait here without end
		c.AppendEntries(n3, heartbeat(), func(_ raft.AppendEntriesReply, err error) {
			mu.Lock()
			defer mu.Unlock()
			ended <- err
		})
		mu.Unlock()
		assert.ErrorIs(t, <-ended, want)
		c.Close()
	}
}

// blackHole welcomes every connection and then neither reads nor writes.
func blackHole(t *testing.T, n *network) {
	var wg sync.WaitGroup
	wg.Go(func() {
		for n.answerHello(t) != nil {
		}
	})
	t.Cleanup(func() {
		n.Close()
		wg.Wait()
	})
}

// onlyHeartbeats answers nothing else.
type onlyHeartbeats struct{ answering }

func (onlyHeartbeats) RequestVote(raft.RequestVoteArgs, func(raft.RequestVoteReply))             {}
func (onlyHeartbeats) InstallSnapshot(raft.InstallSnapshotArgs, func(raft.InstallSnapshotReply)) {}
func (onlyHeartbeats) TimeoutNow(raft.TimeoutNowArgs, func(raft.TimeoutNowReply))                {}
func (onlyHeartbeats) ReadIndex(raft.ReadIndexArgs, func(raft.ReadIndexReply))                   {}

// The calls with the latest deadlines come first: the others must not wait for them.
func TestCallsEndAtTheirDeadlines(t *testing.T) {
	inBubble(t, onlyHeartbeats{}, func(t *testing.T, c *Client, n *network) {
		begin := time.Now()
		chunk := start(c.InstallSnapshot, largestChunk())
		vote := start(c.RequestVote, raft.RequestVoteArgs{Term: 1, CandidateID: n1})
		read := start(c.ReadIndex, raft.ReadIndexArgs{From: n1})
		preVote := start(c.RequestVote, raft.RequestVoteArgs{Term: 1, CandidateID: n1, PreVote: true})
		timeoutNow := start(c.TimeoutNow, raft.TimeoutNowArgs{Term: 1, LeaderID: n1})
		for range 120 {
			time.Sleep(50 * time.Millisecond)
			assert.NoError(t, callOnce(c))
		}
		assert.Equal(t, time.Second, (<-preVote).at.Sub(begin))
		assert.Equal(t, time.Second, (<-timeoutNow).at.Sub(begin))
		assert.Equal(t, 2*time.Second, (<-read).at.Sub(begin))
		assert.Equal(t, 5*time.Second, (<-vote).at.Sub(begin))
		assert.Equal(t, 10*time.Second, (<-chunk).at.Sub(begin))
		assert.Equal(t, 2, n.dialled(), "other replies show that the connection works")
	})
}

// slowToClose is a connection whose reader sees the end a moment before Close returns.
type slowToClose struct{ net.Conn }

func (c slowToClose) Close() error {
	defer time.Sleep(time.Millisecond)
	return c.Conn.Close()
}

func TestConnectionThatWeCloseIsNotCalledClosedByTheOtherServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		blackHole(t, n)
		c := newClient(t, "node2:2222", Options{Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := n.Dial(ctx, addr)
			return slowToClose{conn}, err
		}})
		assert.ErrorIs(t, callOnce(c), errTimeout)
		assert.ErrorIs(t, callOnce(c), errSilent)
	})
}

func TestSilentConnectionIsReplacedAfterASecond(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, c *Client, n *network) {
		blackHole(t, n)
		vote := start(c.RequestVote, raft.RequestVoteArgs{Term: 1, CandidateID: n1})
		begin := time.Now()
		assert.ErrorIs(t, callOnce(c), errTimeout)
		assert.ErrorIs(t, (<-vote).err, errSilent)
		assert.Equal(t, time.Second, time.Since(begin))
		assert.False(t, c.Reachable(n2))
		assert.ErrorIs(t, callOnce(c), errSilent, "fails fast during the back-off")
		time.Sleep(100 * time.Millisecond)
		assert.ErrorIs(t, callOnce(c), errTimeout)
		assert.Equal(t, 2, n.dialled())
	})
}

func TestLateReplyIsDroppedAndKeepsTheConnection(t *testing.T) {
	slow := answering{appendEntries: func(a raft.AppendEntriesArgs, done func(raft.AppendEntriesReply)) {
		time.AfterFunc(time.Duration(a.ReadRound), func() { answering{}.AppendEntries(a, done) })
	}}
	inBubble(t, slow, func(t *testing.T, c *Client, n *network) {
		a := heartbeat()
		a.ReadRound = uint64(1200 * time.Millisecond)
		late := start(c.AppendEntries, a)
		time.Sleep(500 * time.Millisecond)
		assert.NoError(t, callOnce(c))
		assert.ErrorIs(t, (<-late).err, errTimeout)
		time.Sleep(500 * time.Millisecond)
		synctest.Wait()
		assert.Empty(t, late, "done a second time")
		assert.NoError(t, callOnce(c))
		assert.Equal(t, 1, n.dialled())
	})
}

func TestCallsSucceedAgainAfterServerRestarts(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, c *Client, n *network) {
		for range 3 {
			s := serve(t, n.Listener, answering{})
			assert.NoError(t, callOnce(c))
			assert.True(t, c.Reachable(n2))
			s.Close()
			synctest.Wait()
			assert.False(t, c.Reachable(n2))
			n.listen(t)
		}
	})
}

func TestServerThatIsDownIsDialledLessAndLessOften(t *testing.T) {
	down := errors.New("connect: connection refused")
	synctest.Test(t, func(t *testing.T) {
		var dials []time.Time
		c := newClient(t, "node2:2222", Options{Dial: func(context.Context, string) (net.Conn, error) {
			dials = append(dials, time.Now())
			return nil, down
		}})
		begin := time.Now()
		for time.Since(begin) < 10*time.Second {
			at := time.Now()
			assert.ErrorIs(t, callOnce(c), down)
			assert.Zero(t, time.Since(at), "a call in the back-off fails fast")
			time.Sleep(10 * time.Millisecond)
		}
		for i := 1; i < len(dials); i++ {
			planned := min(50*time.Millisecond<<(i-1), time.Second)
			assert.InDelta(t, planned.Seconds(), dials[i].Sub(dials[i-1]).Seconds(), planned.Seconds()/4+0.010)
		}
		assert.InDelta(t, 13, len(dials), 3)
	})
}

func TestServerThatHangsUpAfterTheHelloIsNotDialledOncePerCall(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, c *Client, n *network) {
		go func() {
			for conn := n.answerHello(t); conn != nil; conn = n.answerHello(t) {
				conn.Close()
			}
		}()
		for range 1000 {
			assert.ErrorIs(t, callOnce(c), errClosedByPeer)
			time.Sleep(time.Millisecond)
		}
		assert.Less(t, n.dialled(), 8)
	})
}

func TestServerThatDoesNotAnswerTheHelloIsGivenUp(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, c *Client, n *network) {
		go n.Accept()
		assert.ErrorIs(t, callOnce(c), errTimeout)
		time.Sleep(time.Second)
		synctest.Wait()
		assert.ErrorIs(t, callOnce(c), errHandshakeTimeout)
	})
}

func TestRefusalIsTheErrorOfTheCall(t *testing.T) {
	withServer(t, func(t *testing.T, n *network) {
		c := NewClient(Identity{"91bc00ffee", n1}, Options{Dial: n.Dial, Logger: discard})
		defer c.Close()
		c.Configure(members("node2:2222"))
		var refused *RefusedError
		require.ErrorAs(t, callOnce(c), &refused)
		assert.Regexp(t, `^two clusters: node2 left 91bc… when it was recovered, and is in 3f2a… now.* data directories`, refused.Reason)
		assert.False(t, c.Reachable(n2))
	})
}

func TestServerOfAnotherVersionIsRefusedWithAReason(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, c *Client, n *network) {
		go func() {
			conn, _ := n.Accept()
			readEnvelope(newRawConn(t, conn).in)
			buf := welcome{testCluster, n2, "unknown format version 4"}.encode(newestVersion)
			buf[len(envelopeMagic)] = 1
			conn.Write(resealedHello(buf))
		}()
		var refused *RefusedError
		require.ErrorAs(t, callOnce(c), &refused)
		assert.Regexp(t, fmt.Sprintf(`^unknown format version 1: node1 speaks version %d\b.* same dbdb`, newestVersion), refused.Reason)
	})
}

func TestConfigurationClosesConnectionsOfMembersThatAreGoneOrMoved(t *testing.T) {
	for want, now := range map[error]raft.Configuration{errNotMember: {}, errAddrChanged: members("elsewhere:2222")} {
		inBubble(t, silent, func(t *testing.T, c *Client, n *network) {
			call, chunk := start(c.AppendEntries, heartbeat()), start(c.InstallSnapshot, largestChunk())
			synctest.Wait()
			c.Configure(members("node2:2222"))
			synctest.Wait()
			assert.Empty(t, call, "the same address keeps its connections")
			begin := time.Now()
			c.Configure(now)
			assert.ErrorIs(t, (<-call).err, want)
			assert.ErrorIs(t, (<-chunk).err, want)
			assert.Zero(t, time.Since(begin))
		})
	}
}

func TestMovedMemberIsDialledAtItsNewAddress(t *testing.T) {
	withServer(t, func(t *testing.T, n *network) {
		var dialled []string
		c := newClient(t, "one:2222", Options{Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			dialled = append(dialled, addr)
			return n.Dial(ctx, addr)
		}})
		require.NoError(t, callOnce(c))
		c.Configure(members("two:2222"))
		require.NoError(t, callOnce(c))
		assert.Equal(t, []string{"one:2222", "two:2222"}, dialled)
	})
}

func TestCloseEndsOpenCallsAndWaitsForNothingElse(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, c *Client, n *network) {
		blackHole(t, n)
		var calls []<-chan outcome[raft.AppendEntriesReply]
		for range 100 {
			calls = append(calls, start(c.AppendEntries, heartbeat()))
		}
		synctest.Wait()
		begin := time.Now()
		c.Close()
		for _, call := range calls {
			require.Len(t, call, 1, "Close waits for the callbacks")
			assert.ErrorIs(t, (<-call).err, errClosed)
		}
		assert.Zero(t, time.Since(begin))
	})
}

func TestCallsBeyondTheLimitAreRefused(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, c *Client, n *network) {
		blackHole(t, n)
		for range maxPendingCalls {
			start(c.AppendEntries, heartbeat())
		}
		assert.ErrorIs(t, callOnce(c), errBusy)
		time.Sleep(1100 * time.Millisecond)
		assert.ErrorIs(t, callOnce(c), errTimeout, "there is room again")
	})
}

// net/rpc keeps a call until its reply comes.
func TestServerThatLeavesManyCallsUnansweredLosesItsConnection(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, c *Client, n *network) {
		go func() { // answers only TimeoutNow
			conn := n.answerHello(t)
			r := frameReader{conn: conn.Conn, in: conn.in, limit: MaxFrameBytes}
			for f, err := r.next(); err == nil; f, err = r.next() {
				if f.kind == kindTimeoutNowArgs {
					conn.Write(frameOf(t, kindTimeoutNowReply, f.seq, EncodeTimeoutNowReply(nil, raft.TimeoutNowReply{Term: 1})))
				}
			}
		}()
		for range maxMissingReplies / maxPendingCalls {
			for range maxPendingCalls - 1 {
				start(c.AppendEntries, heartbeat())
			}
			time.Sleep(500 * time.Millisecond)
			require.NoError(t, (<-start(c.TimeoutNow, raft.TimeoutNowArgs{Term: 1, LeaderID: n1})).err)
			time.Sleep(600 * time.Millisecond)
		}
		for range maxMissingReplies/maxPendingCalls + 1 {
			start(c.AppendEntries, heartbeat())
		}
		synctest.Wait()
		assert.ErrorIs(t, callOnce(c), errMissingReplies)
	})
}

func TestMessageThatIsTooLongFailsAlone(t *testing.T) {
	inBubble(t, answering{}, func(t *testing.T, c *Client, n *network) {
		a := entryOf(MaxFrameBytes)
		assert.ErrorContains(t, (<-start(c.AppendEntries, a)).err, fmt.Sprint(MaxFrameBytes))
		assert.NoError(t, callOnce(c))
		assert.Equal(t, 1, n.dialled())
	})
}

func TestMalformedReplyEndsTheConnectionAndTheCall(t *testing.T) {
	for name, reply := range map[string]struct {
		kind    frameKind
		payload []byte
	}{
		"another kind": {kindRequestVoteReply, EncodeRequestVoteReply(nil, raft.RequestVoteReply{Term: 1})},
		"garbage":      {kindAppendEntriesReply, []byte("garbage")},
		"term 0":       {kindAppendEntriesReply, []byte{0, 0, 0, 0}},
		"too long":     {kindAppendEntriesReply, make([]byte, 2*maxReplyBytes)},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, nil, func(t *testing.T, c *Client, n *network) {
				go func() {
					conn := n.answerHello(t)
					f := conn.requireFrame(kindAppendEntriesArgs)
					conn.Write(frameOf(t, reply.kind, f.seq, reply.payload))
				}()
				begin := time.Now()
				assert.ErrorContains(t, callOnce(c), "malformed")
				assert.Zero(t, time.Since(begin))
				assert.False(t, c.Reachable(n2))
			})
		})
	}
}

func TestEveryCallEndsOnceWhileConnectionsBreak(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, c *Client, n *network) {
		s := serve(t, n, answering{})
		const calls = 5000
		ended := make([]atomic.Int32, calls)
		var succeeded atomic.Int32
		var open sync.WaitGroup
		places := make(chan struct{}, 32)
		for i := range calls {
			places <- struct{}{}
			open.Add(1)
			c.AppendEntries(n2, heartbeat(), func(_ raft.AppendEntriesReply, err error) {
				if ended[i].Add(1) > 1 {
					return
				}
				if err == nil {
					succeeded.Add(1)
				}
				<-places
				open.Done()
			})
			if i%100 == 99 {
				s.mu.Lock()
				for _, conn := range s.conns {
					conn.conn.Close()
				}
				s.mu.Unlock()
			}
		}
		open.Wait()
		c.Close()
		for i := range ended {
			require.EqualValues(t, 1, ended[i].Load(), "call %d", i)
		}
		assert.Greater(t, succeeded.Load(), int32(calls/10))
	})
}

// With one connection for both, hashicorp/raft 1.5.0 had one election after the other
// while it sent a snapshot. The chunk also takes longer than readStepTimeout.
func TestSlowChunkDelaysNoHeartbeat(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, c *Client, n *network) {
		n.setLink(simnet.Link{Bandwidth: 1_000_000}) // for each connection
		serve(t, n, answering{})
		begin := time.Now()
		chunk := start(c.InstallSnapshot, largestChunk())
		for time.Since(begin) < 8*time.Second {
			at := time.Now()
			require.NoError(t, callOnce(c))
			require.Less(t, time.Since(at), 10*time.Millisecond)
			time.Sleep(50 * time.Millisecond)
		}
		require.Empty(t, chunk, "the chunk is still in flight")
		assert.NoError(t, (<-chunk).err)
	})
}

// The rest of the chunk would delay the next one.
func TestLateChunkCostsOnlyItsConnection(t *testing.T) {
	firstOnly := answering{installSnapshot: func(a raft.InstallSnapshotArgs, done func(raft.InstallSnapshotReply)) {
		if a.Session == 0 {
			answering{}.InstallSnapshot(a, done)
		}
	}}
	inBubble(t, firstOnly, func(t *testing.T, c *Client, n *network) {
		require.NoError(t, (<-start(c.InstallSnapshot, largestChunk())).err)
		assert.False(t, c.Reachable(n2), "only the connection for calls counts")
		require.NoError(t, callOnce(c))

		never := largestChunk()
		never.Session = 1
		assert.ErrorIs(t, (<-start(c.InstallSnapshot, never)).err, errTimeout)
		assert.True(t, c.Reachable(n2))
		require.NoError(t, callOnce(c))
		assert.Equal(t, 2, n.dialled(), "the connection of the heartbeats stays")
		require.NoError(t, (<-start(c.InstallSnapshot, largestChunk())).err)
		assert.Equal(t, 3, n.dialled())
	})
}

// A power loss closes no connection, and the chunk's sender has nothing left to retransmit.
func TestChunkEndsSoonAfterItsReceiverHasRebooted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		leader := n.simulated.Start(simnet.Host(2))
		c := newClient(t, listenerAddr, Options{Logger: discard, Dial: leader.Dial})
		old := NewServer(identity(n2), silent, discard)
		defer old.Close()
		go old.Serve(n.Listener) // the power loss ends it with an error
		chunk := start(c.InstallSnapshot, largestChunk())
		time.Sleep(time.Second)

		n.process.PowerOff()
		n.process = n.simulated.Start(simnet.Host(1))
		n.listen(t)
		serve(t, n, answering{})
		rebooted := time.Now()
		require.NoError(t, callOnce(c))
		assert.Error(t, (<-chunk).err)
		assert.Less(t, time.Since(rebooted), time.Millisecond)
	})
}

func TestClientLogsThatServerWentAndCameBack(t *testing.T) {
	withServer(t, func(t *testing.T, n *network) {
		var log testkit.Buffer
		begin := time.Now()
		c := newClient(t, "node2:2222", Options{
			Logger: log.Logger(),
			Dial: func(ctx context.Context, addr string) (net.Conn, error) {
				if time.Since(begin) > 10*time.Second {
					return n.Dial(ctx, addr)
				}
				return nil, fmt.Errorf("dial tcp: lookup %s: no such host", addr)
			},
		})
		for range 200 {
			_ = callOnce(c)
			time.Sleep(100 * time.Millisecond)
		}
		assert.Equal(t, 2, strings.Count(log.String(), "\n"), log.String())
		assert.Contains(t, log.String(), `msg="node2 is unreachable" addr=node2:2222 err="dial tcp: lookup node2:2222: no such host"`)
		assert.Contains(t, log.String(), `msg="node2 is reachable"`)
	})
}

// slowVoter holds its replies to candidates while its disk syncs.
type slowVoter struct{ answering }

func (h slowVoter) RequestVote(a raft.RequestVoteArgs, done func(raft.RequestVoteReply)) {
	time.AfterFunc(2*time.Second, func() { h.answering.RequestVote(a, done) })
}

func TestPreVoteThatTimesOutLosesNoVote(t *testing.T) {
	inBubble(t, slowVoter{}, func(t *testing.T, c *Client, n *network) {
		n.setLink(simnet.Link{Delay: time.Millisecond}) // Only a reply that is later than a call shows life.
		require.NoError(t, callOnce(c))
		preVote := start(c.RequestVote, raft.RequestVoteArgs{Term: 2, CandidateID: n1, PreVote: true})
		vote := start(c.RequestVote, raft.RequestVoteArgs{Term: 2, CandidateID: n1})
		require.ErrorIs(t, (<-preVote).err, errTimeout)
		require.NoError(t, (<-vote).err)
	})
}

// A TCP proxy accepts a connection, and closes it when it cannot reach its node.
func TestClosedHandshakeSuggestsADeadPeerBehindAProxy(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, c *Client, n *network) {
		result := start(c.AppendEntries, heartbeat())
		conn, err := n.Accept()
		require.NoError(t, err)
		_, _, err = readEnvelope(newRawConn(t, conn).in)
		require.NoError(t, err)
		require.NoError(t, conn.Close())
		assert.ErrorContains(t, (<-result).err, "down behind a proxy")
	})
}
