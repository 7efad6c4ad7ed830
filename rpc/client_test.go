package rpc

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/raft"
)

// These tests check that a Client delivers requests intact and in order, and brings back their replies.

func TestEachRPCReturnsTheHandlersReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, _ := newClientWithServer(t, stubHandler{}) // The stub grants every request, in the request's term.

		voteReply, err := callAndWait(client.RequestVote, raft.RequestVoteArgs{Term: 4, CandidateID: node1})
		assert.NoError(t, err)
		assert.Equal(t, raft.RequestVoteReply{Term: 4, VoteGranted: true}, voteReply)

		entries := sampleAppend()
		appendReply, err := callAndWait(client.AppendEntries, entries)
		assert.NoError(t, err)
		assert.Equal(t, raft.AppendEntriesReply{Term: entries.Term, Success: true}, appendReply)

		chunk := sampleChunk()
		endOfChunk := chunk.Offset + uint64(len(chunk.Data))
		chunkReply, err := callAndWait(client.InstallSnapshot, chunk)
		assert.NoError(t, err)
		assert.Equal(t, raft.InstallSnapshotReply{Term: chunk.Term, Offset: endOfChunk}, chunkReply)

		timeoutNowReply, err := callAndWait(client.TimeoutNow, raft.TimeoutNowArgs{Term: 9, LeaderID: node1})
		assert.NoError(t, err)
		assert.Equal(t, raft.TimeoutNowReply{Term: 9}, timeoutNowReply)

		readReply, err := callAndWait(client.ReadIndex, raft.ReadIndexArgs{From: node1})
		assert.NoError(t, err)
		assert.Equal(t, raft.ReadIndexReply{Success: true, Index: stubReadIndex}, readReply)
	})
}

// If the server reused its buffers, a later request would overwrite the data of an earlier request.
func TestHandlerMayKeepItsArguments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var keptAppends []raft.AppendEntriesArgs
		var keptChunks []raft.InstallSnapshotArgs
		client, _ := newClientWithServer(t, stubHandler{
			onAppendEntries: func(args raft.AppendEntriesArgs, reply func()) {
				keptAppends = append(keptAppends, args)
				reply()
			},
			onInstallSnapshot: func(args raft.InstallSnapshotArgs, reply func()) {
				keptChunks = append(keptChunks, args)
				reply()
			},
		})
		large := requestWithEntry(3 << 20)
		large.Entries[0].Data[2<<20] = 7 // This byte distinguishes the entry from blank memory.

		for _, args := range []raft.AppendEntriesArgs{sampleAppend(), large, heartbeat()} {
			_, err := callAndWait(client.AppendEntries, args)
			require.NoError(t, err)
		}
		for _, args := range []raft.InstallSnapshotArgs{sampleChunk(), sampleLastChunk()} {
			_, err := callAndWait(client.InstallSnapshot, args)
			require.NoError(t, err)
		}

		assert.Equal(t, []raft.AppendEntriesArgs{sampleAppend(), large, heartbeat()}, keptAppends)
		assert.Equal(t, []raft.InstallSnapshotArgs{sampleChunk(), sampleLastChunk()}, keptChunks)
	})
}

// A goroutine for each request, as in net/rpc's ServeCodec, would reorder most of these calls.
// The test numbers the calls in their ReadRound field.
func TestPipelinedCallsReachTheHandlerInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const (
			calls       = 20_000
			maxInFlight = 8
		)
		var nextRound, outOfOrder uint64 // These need no lock, because the handler gets one request at a time.
		client, network := newClientWithoutServer(t)
		server := newServer(stubHandler{onAppendEntries: func(args raft.AppendEntriesArgs, reply func()) {
			if args.ReadRound != nextRound {
				outOfOrder++
			}
			nextRound = args.ReadRound + 1
			reply()
		}})
		serve(t, server, network)

		permits := make(chan struct{}, maxInFlight)
		for round := range uint64(calls) {
			permits <- struct{}{}
			args := heartbeat()
			args.ReadRound = round
			client.AppendEntries(node2, args, func(_ raft.AppendEntriesReply, err error) {
				assert.NoError(t, err)
				<-permits
			})
		}
		for range maxInFlight { // Taking all permits waits for the last calls.
			permits <- struct{}{}
		}
		server.Close()

		assert.Zero(t, outOfOrder)
		assert.EqualValues(t, calls, nextRound)
	})
}

// A large request is sent in fragments. Heartbeats may pass between the fragments, but entries must not.
func TestEntriesDoNotOvertakeALargeRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var arrivedRounds []uint64
		client, _ := newClientWithServer(t, stubHandler{
			onAppendEntries: func(args raft.AppendEntriesArgs, reply func()) {
				arrivedRounds = append(arrivedRounds, args.ReadRound)
				reply()
			},
		})

		var calls []<-chan outcome[raft.AppendEntriesReply]
		for round, entryBytes := range []int{1 << 20, 1, 1 << 19, 1} {
			args := requestWithEntry(entryBytes)
			args.ReadRound = uint64(round)
			calls = append(calls, startCall(client.AppendEntries, args))
		}

		for _, pending := range calls {
			assert.NoError(t, awaitError(pending))
		}
		assert.Equal(t, []uint64{0, 1, 2, 3}, arrivedRounds)
	})
}

func TestOversizedRequestFailsWithoutEndingTheConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, network := newClientWithServer(t, stubHandler{})

		_, oversizedErr := callAndWait(client.AppendEntries, requestWithEntry(MaxFrameBytes))
		heartbeatErr := sendHeartbeat(client)

		assert.ErrorContains(t, oversizedErr, fmt.Sprint(MaxFrameBytes))
		assert.NoError(t, heartbeatErr)
		assert.Equal(t, 1, network.dialCount())
	})
}

func TestMalformedReplyEndsTheConnectionAndTheCall(t *testing.T) {
	voteReply := Encode(nil, raft.RequestVoteReply{Term: 1})
	replyWithoutTerm := Encode(nil, raft.AppendEntriesReply{})
	replies := map[string]struct {
		kind    frameKind
		payload []byte
	}{
		"another kind": {kind: kindRequestVoteReply, payload: voteReply},
		"garbage":      {kind: kindAppendEntriesReply, payload: []byte("garbage")},
		"term 0":       {kind: kindAppendEntriesReply, payload: replyWithoutTerm},
		"too long":     {kind: kindAppendEntriesReply, payload: make([]byte, 2*maxReplyBytes)},
	}
	for name, reply := range replies {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				client, network := newClientWithoutServer(t)
				began := time.Now()
				pending := startCall(client.AppendEntries, heartbeat())
				conn := network.acceptHandshake(t)
				request := conn.requireFrame(kindAppendEntriesArgs)

				go conn.Write(encodeFrame(t, reply.kind, request.seq, reply.payload))
				err := awaitError(pending)

				assert.ErrorContains(t, err, "malformed")
				assert.Zero(t, time.Since(began))
				assert.False(t, client.Reachable(node2))
			})
		})
	}
}
