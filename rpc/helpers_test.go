package rpc

import (
	"bufio"
	"context"
	"io"
	"log/slog"
	"math"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/tests/simnet"
)

const (
	n1 raft.NodeID = "node1.aaaaaa"
	n2 raft.NodeID = "node2.bbbbbb"
	n3 raft.NodeID = "node3.cccccc"

	testCluster = "3f2a77d0c1"
)

func identity(id raft.NodeID) Identity { return Identity{Cluster: testCluster, Self: id} }

var discard = slog.New(slog.DiscardHandler)

// answering is a Handler that answers every call at once, except where a test decides.
type answering struct {
	check           func(a interface{ Validate() error }, from raft.NodeID) // is given all arguments
	appendEntries   func(a raft.AppendEntriesArgs, done func(raft.AppendEntriesReply))
	installSnapshot func(a raft.InstallSnapshotArgs, done func(raft.InstallSnapshotReply))
}

func (h answering) got(a interface{ Validate() error }, from raft.NodeID) {
	if h.check != nil {
		h.check(a, from)
	}
}

func (h answering) RequestVote(a raft.RequestVoteArgs, done func(raft.RequestVoteReply)) {
	h.got(a, a.CandidateID)
	done(raft.RequestVoteReply{Term: a.Term, VoteGranted: true})
}

func (h answering) AppendEntries(a raft.AppendEntriesArgs, done func(raft.AppendEntriesReply)) {
	h.got(a, a.LeaderID)
	if h.appendEntries != nil {
		h.appendEntries(a, done)
		return
	}
	done(raft.AppendEntriesReply{Term: a.Term, Success: true})
}

func (h answering) InstallSnapshot(a raft.InstallSnapshotArgs, done func(raft.InstallSnapshotReply)) {
	h.got(a, a.LeaderID)
	if h.installSnapshot != nil {
		h.installSnapshot(a, done)
		return
	}
	done(raft.InstallSnapshotReply{Term: a.Term, Offset: a.Offset + uint64(len(a.Data)), Installed: a.Done})
}

func (h answering) TimeoutNow(a raft.TimeoutNowArgs, done func(raft.TimeoutNowReply)) {
	h.got(a, a.LeaderID)
	done(raft.TimeoutNowReply{Term: a.Term})
}

func (h answering) ReadIndex(a raft.ReadIndexArgs, done func(raft.ReadIndexReply)) {
	h.got(a, a.From)
	done(raft.ReadIndexReply{Success: true, Index: 7})
}

// silent answers no AppendEntries and no InstallSnapshot.
var silent = answering{
	appendEntries:   func(raft.AppendEntriesArgs, func(raft.AppendEntriesReply)) {},
	installSnapshot: func(raft.InstallSnapshotArgs, func(raft.InstallSnapshotReply)) {},
}

// network is a simulated network with one listener. Its links take no time unless a test changes them, so the
// test sees only the waits of the code.
type network struct {
	net.Listener
	simulated *simnet.Network
	process   *simnet.Process
	dials     atomic.Int32
}

var listenerAddr = netip.AddrPortFrom(simnet.Host(1), 2222).String()

func newNetwork(t testing.TB) *network {
	n := &network{simulated: simnet.New(1)}
	n.process = n.simulated.Start(simnet.Host(1))
	n.setLink(simnet.Link{Bandwidth: math.MaxInt})
	n.listen(t)
	t.Cleanup(n.simulated.Close)
	return n
}

func (n *network) setLink(link simnet.Link) {
	n.simulated.Links = func(_, _ netip.Addr) simnet.Link { return link }
}

// listen opens the listener, which a server closes when it stops.
func (n *network) listen(t testing.TB) {
	var err error
	n.Listener, err = n.process.Listen(listenerAddr)
	require.NoError(t, err)
}

// Dial connects to the listener, whatever the address is.
func (n *network) Dial(ctx context.Context, _ string) (net.Conn, error) {
	n.dials.Add(1)
	return n.process.Dial(ctx, listenerAddr)
}

func (n *network) dialled() int { return int(n.dials.Load()) }

// serve runs a server of node2 on a listener until the end of the test.
func serve(t testing.TB, l net.Listener, h Handler) *Server {
	s := NewServer(identity(n2), h, discard)
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := s.Serve(l); err != nil {
			panic(err)
		}
	})
	t.Cleanup(func() {
		s.Close()
		wg.Wait()
	})
	return s
}

func listenTCP(t testing.TB) net.Listener {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	return l
}

// members makes a configuration of node1, which the tests' client is, and of
// node2 at an address.
func members(addr string) raft.Configuration {
	return raft.Configuration{Members: []raft.Member{
		{ID: n1, Role: raft.Voter, RaftAddr: "127.0.0.1:1"},
		{ID: n2, Role: raft.Voter, RaftAddr: addr},
	}}
}

// patient is for the tests in real time: a slow machine must not look like a slow peer.
var patient = Options{CallTimeout: time.Minute, DialTimeout: time.Minute}

// newClient makes a client of node1 that knows node2, until the end of the test.
func newClient(t testing.TB, addr string, opts Options) *Client {
	if opts.Logger == nil {
		opts.Logger = discard
	}
	c := NewClient(identity(n1), opts)
	t.Cleanup(c.Close)
	c.Configure(members(addr))
	return c
}

// inBubble runs a test in virtual time, with a client of node1 that reaches node2 through n,
// and there a server with a handler, if it is not nil. A goroutine that one of them leaves
// behind fails the test.
func inBubble(t *testing.T, h Handler, test func(t *testing.T, c *Client, n *network)) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		if h != nil {
			serve(t, n, h)
		}
		test(t, newClient(t, "node2:2222", Options{Dial: n.Dial}), n)
	})
}

// withServer runs a test that opens its own connections to a server that answers every call.
func withServer(t *testing.T, test func(*testing.T, *network)) {
	inBubble(t, answering{}, func(t *testing.T, _ *Client, n *network) { test(t, n) })
}

// outcome is how a call ended.
type outcome[R any] struct {
	reply R
	err   error
	at    time.Time
}

// start makes a call and returns where its outcome will be.
func start[A, R any](method func(raft.NodeID, A, func(R, error)), a A) <-chan outcome[R] {
	out := make(chan outcome[R], 2) // room for a second one, which would be a bug
	method(n2, a, func(r R, err error) { out <- outcome[R]{r, err, time.Now()} })
	return out
}

func heartbeat() raft.AppendEntriesArgs { return raft.AppendEntriesArgs{Term: 1, LeaderID: n1} }

// callOnce sends a heartbeat and waits for its outcome.
func callOnce(c *Client) error { return (<-start(c.AppendEntries, heartbeat())).err }

// largestChunk is the first of two.
func largestChunk() raft.InstallSnapshotArgs {
	return raft.InstallSnapshotArgs{Term: 1, LeaderID: n1, LastIncludedIndex: 9, LastIncludedTerm: 1,
		Data: make([]byte, raft.MaxChunkBytes), Size: 2 * raft.MaxChunkBytes}
}

// rawConn is a connection whose other end sees any bytes that a test likes.
type rawConn struct {
	t testing.TB
	net.Conn
	in *bufio.Reader
}

func newRawConn(t testing.TB, conn net.Conn) *rawConn {
	t.Cleanup(func() { conn.Close() })
	return &rawConn{t, conn, bufio.NewReader(conn)}
}

// connect dials the server on n.
func (n *network) connect(t testing.TB) *rawConn {
	conn, err := n.Dial(t.Context(), "")
	require.NoError(t, err)
	return newRawConn(t, conn)
}

// greet dials and says hello as a peer.
func (n *network) greet(t testing.TB, from raft.NodeID, k connKind) *rawConn {
	t.Helper()
	c := n.connect(t)
	require.NoError(t, c.handshake(hello{testCluster, from, n2, k, false, ""}, newestVersion))
	return c
}

// answerHello accepts a connection and welcomes the client.
func (n *network) answerHello(t testing.TB) *rawConn {
	conn, err := n.Accept()
	if err != nil {
		return nil
	}
	c := newRawConn(t, conn)
	_, _, _ = serverHandshake(conn, c.in, identity(n2), raft.OldestVersion)
	return c
}

func (c *rawConn) write(b []byte) {
	c.t.Helper()
	_, err := c.Write(b)
	require.NoError(c.t, err)
}

// frameOf is a frame with a right checksum, whatever its payload.
func frameOf(t require.TestingT, k frameKind, seq uint64, payload []byte) []byte {
	buf, err := endFrame(append(beginFrame(nil, k, seq), payload...), 0)
	require.NoError(t, err)
	return buf
}

func heartbeatFrame(t require.TestingT, seq uint64) []byte {
	return frameOf(t, kindAppendEntriesArgs, seq, EncodeAppendEntriesArgs(nil, heartbeat()))
}

// requireFrame reads the next frame.
func (c *rawConn) requireFrame(k frameKind) frame {
	c.t.Helper()
	r := frameReader{conn: c.Conn, in: c.in, limit: MaxFrameBytes}
	f, err := r.next()
	for err == nil && f.kind == kindAck && k != kindAck {
		f, err = r.next()
	}
	require.NoError(c.t, err)
	require.Equal(c.t, k, f.kind)
	return f
}

// requireClosed waits until the other end has closed the connection.
func (c *rawConn) requireClosed() {
	c.t.Helper()
	_, _ = io.Copy(io.Discard, c.in) // a reset is a close, too
	_, err := c.in.ReadByte()
	require.Error(c.t, err)
}

func (c *rawConn) handshake(h hello, version byte) error {
	return clientHandshake(c.Conn, c.in, h, version)
}

// entryOf returns a request with one entry of this size.
func entryOf(bytes int) raft.AppendEntriesArgs {
	a := heartbeat()
	a.Entries = []raft.Entry{{Index: 1, Term: 1, Kind: raft.EntryCommand, Data: make([]byte, bytes)}}
	return a
}
