package rpc

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
)

// FuzzDecode decodes any bytes as a message of one of the kinds. What a server makes of the
// valid ones is tested by package replica's FuzzAnyMessages.
func FuzzDecode(f *testing.F) {
	decoders := map[frameKind]message{}
	for _, m := range messages(f) {
		f.Add(byte(m.kind), m.encoded)
		decoders[m.kind] = m
	}
	f.Fuzz(func(t *testing.T, k byte, data []byte) {
		if m, found := decoders[frameKind(k)]; found {
			m.check(t, data)
		}
	})
}

// FuzzReadHello reads any bytes as a hello and as its answer, as they are and with the
// length and the checksum repaired. What is accepted is a hello, or an answer, that is
// written in the same way; and a server that is called by it welcomes or refuses, but
// never takes a caller for itself, or for one of another cluster.
func FuzzReadHello(f *testing.F) {
	f.Add(hello{testCluster, n1, n2, forSnapshots, false, ""}.encode(newestVersion))
	f.Add(welcome{testCluster, n2, "cluster ID mismatch"}.encode(newestVersion))
	f.Fuzz(func(t *testing.T, data []byte) {
		checkHello(t, data)
		if len(data) >= envelopeHeaderBytes+crcBytes {
			checkHello(t, resealedHello(data))
		}
	})
}

// resealedHello repairs the magic, the length and the checksum.
func resealedHello(data []byte) []byte {
	data = bytes.Clone(data[:min(len(data), envelopeHeaderBytes+maxHandshakeBytes+crcBytes)])
	end := len(data) - crcBytes
	copy(data, envelopeMagic)
	binary.BigEndian.PutUint16(data[len(envelopeMagic)+1:], uint16(end-envelopeHeaderBytes))
	binary.BigEndian.PutUint32(data[end:], crc32.Checksum(data[:end], castagnoli))
	return data
}

func checkHello(t *testing.T, data []byte) {
	version, payload, err := readEnvelope(bufio.NewReader(bytes.NewReader(data)))
	if err != nil {
		return
	}
	whole := data[:envelopeHeaderBytes+len(payload)+crcBytes]
	if w, err := decode[welcome](payload); err == nil {
		requireSameUnlessShorter(t, whole, w.encode(version))
	}
	h, err := decode[hello](payload)
	if err != nil {
		return
	}
	requireSameUnlessShorter(t, whole, h.encode(version))
	if identity(n2).reasonToReject(h) == "" {
		require.Equal(t, hello{testCluster, h.from, n2, h.kind, h.isLeader, h.addr}, h)
		require.NotEqual(t, n2, h.from)
	}
}

// requireSameUnlessShorter compares an encoding with the bytes that it came from, in which
// a number may take more bytes than it needs.
func requireSameUnlessShorter(t *testing.T, from, again []byte) {
	require.True(t, len(again) < len(from) || bytes.Equal(from, again))
}

// FuzzServerConnection sends bytes to a server after a hello, as they are or as frames with
// right checksums. The handler gets only valid messages of the caller, and the server ends
// the connection when the caller does.
func FuzzServerConnection(f *testing.F) {
	for k, m := range messages(f) {
		f.Add(k%2 == 0, true, append(frameOf(f, m.kind, 1, m.encoded), heartbeatFrame(f, 2)...))
	}
	f.Add(false, true, append(frameOf(f, kindClientRequestArgs, 1, []byte("x")), frameOf(f, kindClientRequestArgs, 2, nil)...))
	f.Fuzz(func(t *testing.T, snapshots, repair bool, data []byte) {
		h := hello{testCluster, n1, n2, forRaft, false, ""}
		if snapshots {
			h.kind = forSnapshots
		}
		if repair {
			data = resealedFrames(data)
		}
		s := NewServer(identity(n2), answering{check: func(a interface{ Validate() error }, from raft.NodeID) {
			if a.Validate() != nil || from != n1 {
				panic("an invalid message reached the handler")
			}
		}}, discard)
		s.OnRequest = func(request []byte, done func([]byte)) { done(request) }
		near, far := net.Pipe()
		s.startConn(far)
		go io.Copy(io.Discard, near)
		near.Write(append(h.encode(newestVersion), data...)) // returns when the server has read all or hung up
		near.Close()
		s.wg.Wait()
	})
}

// resealedFrames repairs the frames in data: a length that goes beyond the end means the
// rest of it.
func resealedFrames(data []byte) []byte {
	data = bytes.Clone(data)
	for rest := data; len(rest) >= headerBytes; {
		length := min(int(binary.BigEndian.Uint32(rest)), len(rest)-lengthBytes-crcBytes)
		binary.BigEndian.PutUint32(rest, uint32(length))
		frame := rest[:lengthBytes+crcBytes+length]
		binary.BigEndian.PutUint32(frame[lengthBytes:], frameCRC(frame, frame[lengthBytes+crcBytes:]))
		rest = rest[len(frame):]
	}
	return data
}

// FuzzReadFrames reads any bytes, repaired or not, as frames, in pieces of any size. Every
// frame that is accepted is one that endFrame writes, and takes no more memory than twice
// what has arrived, and a piece.
func FuzzReadFrames(f *testing.F) {
	f.Add(append(heartbeatFrame(f, 1), heartbeatFrame(f, 300)...), byte(255), false)
	f.Add([]byte{0, 255, 255, 255, 1, 2, 3, 4, 3}, byte(0), false)
	f.Fuzz(func(t *testing.T, data []byte, piece byte, repair bool) {
		if repair {
			data = resealedFrames(data)
		}
		near, far := net.Pipe()
		defer far.Close()
		go func() {
			defer near.Close()
			for rest := data; len(rest) > 0; {
				n := min(len(rest), 1+int(piece))
				if _, err := near.Write(rest[:n]); err != nil {
					return
				}
				rest = rest[n:]
			}
		}()
		r := frameReader{conn: far, in: bufio.NewReaderSize(far, readBufferBytes), limit: MaxFrameBytes}
		for rest := data; ; {
			got, err := r.next()
			if err != nil {
				require.False(t, err == io.EOF && len(rest) > 0, "the end between two frames, and %d bytes are left", len(rest))
				return
			}
			whole := rest[:lengthBytes+crcBytes+got.length]
			rest = rest[len(whole):]
			requireSameUnlessShorter(t, whole, frameOf(t, got.kind, got.seq, got.payload))
			require.LessOrEqual(t, cap(got.payload), 2*len(whole)+readStepBytes)
		}
	})
}

// FuzzClientConnection has a server welcome a client that makes one call of each kind, and
// answer with any bytes, on both connections: as they are, or as frames with right
// checksums. Every call ends exactly once, with a valid reply or an error, and Close finds
// nothing that hangs.
func FuzzClientConnection(f *testing.F) {
	for k, m := range messages(f) {
		f.Add(frameOf(f, m.kind, uint64(k/2), m.encoded), k%2 == 0)
	}
	f.Add(frameOf(f, kindError, 1, []byte("no such method")), true)
	f.Fuzz(func(t *testing.T, data []byte, repair bool) {
		if repair {
			data = resealedFrames(data)
		}
		inBubble(t, nil, func(t *testing.T, c *Client, n *network) { answerClient(t, c, n, data) })
	})
}

func answerClient(t *testing.T, c *Client, n *network, data []byte) {
	asked, servers := make(chan struct{}), sync.WaitGroup{}
	servers.Go(func() {
		for conn := n.answerHello(t); conn != nil; conn = n.answerHello(t) {
			servers.Go(func() { _, _ = io.Copy(io.Discard, conn.in) })
			servers.Go(func() {
				<-asked
				_, _ = conn.Write(data)
			})
		}
	})
	requireEnds := []func(){
		ends(t, c.AppendEntries, sampleAppend()),
		ends(t, c.RequestVote, raft.RequestVoteArgs{Term: 5, CandidateID: n1}),
		ends(t, c.TimeoutNow, raft.TimeoutNowArgs{Term: 9, LeaderID: n1}),
		ends(t, c.ReadIndex, raft.ReadIndexArgs{From: n1}),
		ends(t, c.InstallSnapshot, sampleChunk()),
	}
	synctest.Wait()
	close(asked)
	synctest.Wait()
	c.Close()
	n.Close()
	servers.Wait()
	for _, require := range requireEnds {
		require()
	}
}

// ends makes a call and returns a check that it ended, once, with an error or a valid reply.
func ends[A any, R interface{ Validate() error }](t *testing.T, method func(raft.NodeID, A, func(R, error)), a A) func() {
	out := start(method, a)
	return func() {
		require.Len(t, out, 1)
		got := <-out
		if got.err == nil {
			require.NoError(t, got.reply.Validate())
		}
	}
}
