package rpc

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/raft"
)

// These fuzz tests give arbitrary bytes to each reader of network input. Random bytes almost never have a correct
// length and checksum, so the tests can repair those fields to reach the code behind them.

// These constants name the repair argument of a seed.
const (
	withRepair    = true
	withoutRepair = false
)

// FuzzDecode decodes any bytes as a Raft message, and checks that an accepted message is valid and survives encoding
// and decoding. Package replica's FuzzAnyMessages tests how a server handles the valid messages.
func FuzzDecode(f *testing.F) {
	for _, sample := range sampleMessages {
		f.Add(byte(sample.kind), sample.encoded())
	}
	f.Fuzz(func(t *testing.T, kind byte, data []byte) {
		codec, found := codecs[frameKind(kind)]
		if !found {
			return
		}
		original := bytes.Clone(data)

		message, err := codec.decode(data)

		require.Equal(t, original, data, "decoding must not modify its input")
		if err != nil {
			require.Zero(t, message)
			return
		}
		require.NoError(t, message.Validate())

		encoded := codec.encode(nil, message)
		require.LessOrEqual(t, len(encoded), len(data))
		decodedAgain, err := codec.decode(encoded)
		require.NoError(t, err)
		require.Equal(t, message, decodedAgain)

		_, err = codec.decode(encoded[:len(encoded)-1])
		require.Error(t, err, "a message without its last byte must be rejected")
		_, err = codec.decode(append(encoded, 0))
		require.Error(t, err, "a message with an extra byte must be rejected")
	})
}

// FuzzReadHello reads any bytes as a handshake, and checks that a server accepts only a hello to itself from a peer in
// its own cluster. The input is also read as a welcome. A decoded message must encode to the input again.
func FuzzReadHello(f *testing.F) {
	f.Add(validHello(forSnapshots).encode(newestVersion))
	f.Add(welcome{cluster: clusterID, self: node2, reason: "cluster ID mismatch"}.encode(newestVersion))
	f.Fuzz(func(t *testing.T, data []byte) {
		checkHandshakeMessage(t, data)
		if len(data) >= envelopeHeaderBytes+crcBytes {
			checkHandshakeMessage(t, repairEnvelope(data))
		}
	})
}

func checkHandshakeMessage(t *testing.T, data []byte) {
	version, payload, err := readEnvelope(bufio.NewReader(bytes.NewReader(data)))
	if err != nil {
		return
	}
	consumed := data[:envelopeHeaderBytes+len(payload)+crcBytes]

	asWelcome, err := Decode[welcome](payload)
	if err == nil {
		requireSameOrShorter(t, consumed, asWelcome.encode(version))
	}

	asHello, err := Decode[hello](payload)
	if err != nil {
		return
	}
	requireSameOrShorter(t, consumed, asHello.encode(version))

	isAccepted := identity(node2).reasonToReject(asHello) == ""
	if isAccepted {
		require.Equal(t, clusterID, asHello.cluster)
		require.Equal(t, node2, asHello.to)
		require.NotEqual(t, node2, asHello.from)
	}
}

// FuzzReadFrames reads any bytes from a connection, and checks that each accepted frame matches its bytes and takes
// little memory. The input arrives in writes of 1 to 256 bytes. A frame may take at most twice its size in memory, plus
// readStepBytes.
func FuzzReadFrames(f *testing.F) {
	const largestWrites, singleByteWrites byte = 255, 0
	twoFrames := slices.Concat(heartbeatFrame(f, 1), heartbeatFrame(f, 300))
	hugeFrameWithoutBody := []byte{
		0, 255, 255, 255, // length
		1, 2, 3, 4, // checksum
		byte(kindAppendEntriesArgs),
	}
	f.Add(twoFrames, largestWrites, withoutRepair)
	f.Add(hugeFrameWithoutBody, singleByteWrites, withoutRepair)
	f.Fuzz(func(t *testing.T, data []byte, extraBytesPerWrite byte, repair bool) {
		if repair {
			data = repairFrames(data)
		}
		writeEnd, readEnd := net.Pipe()
		defer readEnd.Close()
		go writeInPartsAndClose(writeEnd, data, 1+int(extraBytesPerWrite))
		reader := frameReader{conn: readEnd, in: bufio.NewReaderSize(readEnd, readBufferBytes), limit: MaxFrameBytes}

		unread := data
		for {
			got, err := reader.next()
			if err == io.EOF {
				require.Empty(t, unread, "io.EOF must mean that the input ended between two frames")
			}
			if err != nil {
				return
			}

			consumed := unread[:prefixBytes+got.length]
			unread = unread[len(consumed):]
			requireSameOrShorter(t, consumed, encodeFrame(t, got.kind, got.seq, got.payload))
			require.LessOrEqual(t, cap(got.payload), 2*len(consumed)+readStepBytes)
		}
	})
}

func writeInPartsAndClose(conn net.Conn, data []byte, partBytes int) {
	defer conn.Close()
	for part := range slices.Chunk(data, partBytes) {
		if _, err := conn.Write(part); err != nil {
			return
		}
	}
}

// FuzzServerConnection sends a node any bytes after a handshake, and checks that only valid requests get through and no
// goroutine leaks. The hello is node1's, so each request that reaches the handler must be node1's too.
func FuzzServerConnection(f *testing.F) {
	for i, sample := range sampleMessages {
		isSnapshotConn := i%2 == 0
		frames := slices.Concat(encodeFrame(f, sample.kind, anySeq, sample.encoded()), heartbeatFrame(f, anySeq+1))
		f.Add(isSnapshotConn, withRepair, frames)
	}
	const onRaftConn = false
	clientRequest := encodeFrame(f, kindClientRequestArgs, anySeq, []byte("x"))
	ping := encodeFrame(f, kindClientRequestArgs, anySeq+1, nil)
	f.Add(onRaftConn, withRepair, slices.Concat(clientRequest, ping))
	f.Fuzz(func(t *testing.T, isSnapshotConn, repair bool, data []byte) {
		kind := forRaft
		if isSnapshotConn {
			kind = forSnapshots
		}
		if repair {
			data = repairFrames(data)
		}
		input := slices.Concat(validHello(kind).encode(newestVersion), data)
		server := newServer(stubHandler{inspect: func(request validator, from raft.NodeID) {
			assert.NoError(t, request.Validate())
			assert.Equal(t, node1, from)
		}})
		server.OnRequest = func(request []byte, done func([]byte)) { done(request) }
		clientEnd, serverEnd := net.Pipe()
		server.startConn(serverEnd)
		go io.Copy(io.Discard, clientEnd)

		clientEnd.Write(input) // Write returns once the server has read everything, or has closed the connection.
		clientEnd.Close()

		server.wg.Wait()
	})
}

// FuzzClientConnection answers a node's calls to a peer with any bytes, and checks that each call ends once, with a
// valid reply or an error. The client makes one call of each kind, and gets the input on both connections. Close must
// not hang.
func FuzzClientConnection(f *testing.F) {
	for i, sample := range sampleMessages {
		seq := uint64(i / 2) // The client numbers its calls from 0, so most seeds match a pending call's number.
		repair := i%2 == 0
		f.Add(encodeFrame(f, sample.kind, seq, sample.encoded()), repair)
	}
	f.Add(encodeFrame(f, kindError, 1, []byte("no such method")), withRepair)
	f.Fuzz(func(t *testing.T, data []byte, repair bool) {
		if repair {
			data = repairFrames(data)
		}
		synctest.Test(t, func(t *testing.T) {
			client, network := newClientWithoutServer(t)
			mayReply := make(chan struct{})
			var serving sync.WaitGroup
			replyWithData := func(conn *rawConn) {
				serving.Go(func() { _, _ = io.Copy(io.Discard, conn.in) })
				serving.Go(func() {
					<-mayReply
					_, _ = conn.Write(data)
				})
			}
			serving.Go(func() { network.serveConns(t, replyWithData) })

			entries := startCall(client.AppendEntries, sampleAppend())
			vote := startCall(client.RequestVote, raft.RequestVoteArgs{Term: 5, CandidateID: node1})
			timeoutNow := startCall(client.TimeoutNow, raft.TimeoutNowArgs{Term: 9, LeaderID: node1})
			read := startCall(client.ReadIndex, raft.ReadIndexArgs{From: node1})
			chunk := startCall(client.InstallSnapshot, sampleChunk())
			synctest.Wait()

			close(mayReply)
			synctest.Wait()
			client.Close()
			network.Close()
			serving.Wait()

			requireOneValidOutcome(t, entries)
			requireOneValidOutcome(t, vote)
			requireOneValidOutcome(t, timeoutNow)
			requireOneValidOutcome(t, read)
			requireOneValidOutcome(t, chunk)
		})
	})
}

func requireOneValidOutcome[Reply validator](t *testing.T, ended <-chan outcome[Reply]) {
	t.Helper()
	require.Len(t, ended, 1, "the call must end exactly once")
	result := <-ended
	if result.err == nil {
		require.NoError(t, result.reply.Validate())
	}
}

// requireSameOrShorter compares an input with the result of decoding and encoding it. The result may be shorter,
// because a uvarint in the input may take more bytes than it needs.
func requireSameOrShorter(t *testing.T, input, reencoded []byte) {
	t.Helper()
	if len(reencoded) >= len(input) {
		require.Equal(t, input, reencoded)
	}
}

// repairEnvelope returns a valid envelope with the version and the payload of data. It truncates a long payload.
func repairEnvelope(data []byte) []byte {
	version := data[len(envelopeMagic)]
	payload := data[envelopeHeaderBytes : len(data)-crcBytes]
	payload = payload[:min(len(payload), maxHandshakeBytes)]
	return envelope(payload, version)
}

// repairFrames returns a copy of data in which every frame has a correct checksum. A length that reaches beyond
// the end of data is reduced to fit.
func repairFrames(data []byte) []byte {
	repaired := bytes.Clone(data)
	rest := repaired
	for len(rest) >= headerBytes {
		claimedLength := binary.BigEndian.Uint32(rest)
		length := min(claimedLength, uint32(len(rest)-prefixBytes))
		current := rest[:prefixBytes+length]
		binary.BigEndian.PutUint32(current, length)
		checksum := frameCRC(current, current[prefixBytes:])
		binary.BigEndian.PutUint32(current[lengthBytes:], checksum)
		rest = rest[len(current):]
	}
	return repaired
}
