package rpc

import (
	"bytes"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/raft"
)

// These tests cover which requests of a connection reach the Handler, and how many may wait for a reply.

func TestUnknownKindOfRequestIsAnsweredWithAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const (
			unknownKind frameKind = 99
			seq         uint64    = 5
		)
		network := newNetworkWithServer(t, stubHandler{})
		conn := network.handshakeAs(t, node1, forRaft)

		conn.mustWrite(encodeFrame(t, unknownKind, seq, []byte("from the future")))

		reply := conn.requireFrame(kindError)
		assert.Equal(t, seq, reply.seq)
		assert.Contains(t, string(reply.payload), fmt.Sprint(unknownKind))

		// The connection still works.
		conn.mustWrite(heartbeatFrame(t, seq+1))
		conn.requireFrame(kindAppendEntriesReply)
	})
}

// failOnAppendEntries returns a handler that fails the test if an AppendEntries reaches it.
func failOnAppendEntries(t *testing.T) Handler {
	return stubHandler{onAppendEntries: func(args raft.AppendEntriesArgs, _ func()) {
		t.Errorf("an invalid request reached the handler: %+v", args)
	}}
}

func TestInvalidRequestNeverReachesTheHandler(t *testing.T) {
	withGap := raft.AppendEntriesArgs{Term: 1, LeaderID: node1, Entries: []raft.Entry{{Index: 7, Term: 1}}}
	fromNode3 := raft.AppendEntriesArgs{Term: 1, LeaderID: node3}
	payloads := map[string][]byte{
		"garbage":                  []byte("garbage"),
		"a gap before the entries": Encode(nil, withGap),
		"another server's request": Encode(nil, fromNode3),
	}
	for name, payload := range payloads {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				network := newNetworkWithServer(t, failOnAppendEntries(t))
				conn := network.handshakeAs(t, node1, forRaft)

				conn.mustWrite(encodeFrame(t, kindAppendEntriesArgs, anySeq, payload))

				conn.requireClosed()
			})
		})
	}
}

// The test flips each bit after the frame's length field in turn.
func TestCorruptedRequestNeverReachesTheHandler(t *testing.T) {
	intact := heartbeatFrame(t, anySeq)
	for offset := lengthBytes; offset < len(intact); offset++ {
		for bit := range 8 {
			synctest.Test(t, func(t *testing.T) {
				network := newNetworkWithServer(t, failOnAppendEntries(t))
				conn := network.handshakeAs(t, node1, forRaft)
				corrupted := bytes.Clone(intact)
				corrupted[offset] ^= 1 << bit

				conn.mustWrite(corrupted)

				conn.requireClosed()
			})
		}
	}
}

func TestTooManyRequestsWithoutAReplyEndTheConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := newNetworkWithServer(t, silentHandler)
		conn := network.handshakeAs(t, node1, forRaft)
		for seq := range uint64(maxMissingReplies) {
			conn.mustWrite(heartbeatFrame(t, seq))
		}
		synctest.Wait()

		conn.mustWrite(heartbeatFrame(t, maxMissingReplies))

		conn.requireClosed()
	})
}

func TestTooManyBytesWithoutAReplyEndTheConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := newNetworkWithServer(t, silentHandler)
		conn := network.handshakeAs(t, node1, forSnapshots)
		chunk := largestChunkFrame(t)
		for range maxHandlerBytes/len(chunk) + 1 {
			conn.mustWrite(chunk)
		}
		synctest.Wait()

		// The server notices the excess when the next request arrives.
		conn.mustWrite(heartbeatFrame(t, anySeq+1))

		conn.requireClosed()
	})
}

// If answered requests counted, a long snapshot transfer would break in the middle.
func TestAnsweredRequestsDoNotCountAgainstTheLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const (
			chunksBeyondLimit     = maxHandlerBytes/raft.MaxChunkBytes + 2
			heartbeatsBeyondLimit = maxMissingReplies + 2
		)
		client, network := newClientWithServer(t, stubHandler{})
		chunk := largestChunk()
		chunk.Size = 1 << 40 // The transfer never reaches the end of the snapshot.

		for range chunksBeyondLimit {
			_, err := callAndWait(client.InstallSnapshot, chunk)
			require.NoError(t, err)
			chunk.Offset += raft.MaxChunkBytes
		}
		for range heartbeatsBeyondLimit {
			err := sendHeartbeat(client)
			require.NoError(t, err)
		}

		assert.Equal(t, 2, network.dialCount(), "the snapshot and Raft connections must each be dialed once")
	})
}

// One fsync on a follower releases many replies at once. Each request here has its own term, which the reply
// repeats, so the test can tell whether a reply has the right sequence number.
func TestRepliesThatBecomeReadyTogetherAreAllSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const requests = 200
		termOf := func(seq uint64) raft.Term { return raft.Term(seq + 1) }
		var heldReplies []func()
		hold := func(_ raft.AppendEntriesArgs, reply func()) { heldReplies = append(heldReplies, reply) }
		network := newNetworkWithServer(t, stubHandler{onAppendEntries: hold})
		conn := network.handshakeAs(t, node1, forRaft)
		for seq := range uint64(requests) {
			payload := Encode(nil, raft.AppendEntriesArgs{Term: termOf(seq), LeaderID: node1})
			conn.mustWrite(encodeFrame(t, kindAppendEntriesArgs, seq, payload))
		}
		synctest.Wait()

		for _, reply := range heldReplies {
			reply()
		}

		answered := map[uint64]bool{}
		for range requests {
			received := conn.requireFrame(kindAppendEntriesReply)
			reply, err := Decode[raft.AppendEntriesReply](received.payload)
			require.NoError(t, err)
			assert.Equal(t, termOf(received.seq), reply.Term)
			answered[received.seq] = true
		}
		assert.Len(t, answered, requests)
	})
}
