package rpc

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"sync"
	"time"

	"dbdb/raft"
	"dbdb/raft/replica"
)

// maxOpenCalls bounds the open calls on one connection: as many as a node has requests of
// clients. The core has a handful open. Beyond the limit calls fail instead of filling memory.
const maxOpenCalls = 4096

const (
	// voteTimeout is how long a RequestVote that is no pre-vote waits. The voter answers
	// when its vote is durable: if a slow disk needed longer than CallTimeout, no election
	// would ever end. A late vote is harmless, as it counts in its own term only.
	voteTimeout = 5 * time.Second
	// readIndexTimeout is longer than CallTimeout because the leader asks a majority first.
	readIndexTimeout = 2 * time.Second
	// snapshotTimeout is for one chunk: 1 MiB takes 8.4 s over a link of 1 Mbit/s, and then
	// the follower writes it to its disk. No election waits for it.
	snapshotTimeout = 10 * time.Second
	// requestTimeout is for a ClientRequest whose context has no earlier deadline.
	requestTimeout = 10 * time.Second
	// pingAfter is how long a ClientRequest waits before it asks whether the connection works.
	// The leader itself may need longer, as it waits for a majority.
	pingAfter = 200 * time.Millisecond
)

// Options are the settings of a Client. A zero field means the default.
type Options struct {
	// CallTimeout is how long a pre-vote, an AppendEntries or a TimeoutNow waits for its
	// reply. Default 1 s: a round trip between continents takes up to 400 ms, and a slow
	// fsync is no failure. A longer one would keep a broken connection.
	CallTimeout time.Duration
	// DialTimeout bounds name lookup, connection and hello. Default 2 s: TCP repeats
	// a lost first packet after 1 s.
	DialTimeout time.Duration
	// Dial opens a connection to a member's RaftAddr. The default is TCP, which looks
	// the name up each time: a container that restarts has another address.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Key is for TLS; the default is none.
	Key *Key
	// Advertise returns this server's address, for the hello. local is this machine's host on
	// the connection. The default gives none.
	Advertise func(local string) string
	// ClusterVersion returns the version of the cluster. A member that only knows an older one is not
	// called. The default is a cluster that was never raised.
	ClusterVersion func() uint64
	// Logger reports when a member becomes reachable and when it ceases to be.
	// Default slog.Default().
	Logger *slog.Logger
}

func (o Options) withDefaults() Options {
	o.CallTimeout = cmp.Or(o.CallTimeout, time.Second)
	o.DialTimeout = cmp.Or(o.DialTimeout, 2*time.Second)
	o.Logger = cmp.Or(o.Logger, slog.Default())
	if o.Dial == nil {
		o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		}
	}
	return o
}

// Client makes Raft's calls to other servers. It is a replica.Transport: no method
// blocks, every done is called exactly once and never inside the call that was given
// it, and calls to one server arrive there in the order in which they were made. Only an
// InstallSnapshot may overtake other calls, and they it: chunks have a connection of their
// own, so that no heartbeat waits behind one.
//
// done runs on a goroutine of the client. While it blocks, other calls to the same
// server make no progress, and Close waits for it.
type Client struct {
	me         Identity
	opts       Options
	complaints *complaints // by server: all connections to one fail together

	mu       sync.Mutex
	closed   bool
	members  raft.Configuration
	peers    map[peerKey]*peer // started at their first call
	wg       sync.WaitGroup
	moved    sync.Map // NodeID to address: see Moved
	answers  sync.Map // NodeIDs that answer, as the log has it
	slow     sync.Map // NodeIDs behind a slow link, as the log has it
	checking sync.Map // NodeIDs whose connection for requests is being checked
}

type peerKey struct {
	id   raft.NodeID
	kind connKind
}

var _ replica.Transport = (*Client)(nil)

// NewClient makes a client that speaks for me. It can call the members that Configure names.
func NewClient(me Identity, opts Options) *Client {
	return &Client{me: me, opts: opts.withDefaults(), complaints: newComplaints(), peers: make(map[peerKey]*peer)}
}

// Configure sets the members and their addresses. The connections to a member that is gone,
// or has a new address, are closed, and the open calls to it end with an error.
func (c *Client) Configure(members raft.Configuration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.members = members
	for key, p := range c.peers {
		m, stays := members.Member(key.id)
		if stays && m.RaftAddr == p.addr {
			continue
		}
		delete(c.peers, key)
		if stays {
			p.close(errMoved)
		} else {
			p.close(errUnknown)
		}
	}
}

// Moved notes the address that a member gives as its own. Calls use it while the member does
// not answer at its address in the configuration: after a majority has moved, no leader could
// change that one. While the member answers, the address is ignored, as it may be that of a
// copy of the member's data directory.
func (c *Client) Moved(id raft.NodeID, addr string) {
	c.mu.Lock()
	_, member := c.members.Member(id)
	c.mu.Unlock()
	if member && !c.Reachable(id) {
		c.moved.Store(id, addr)
	}
}

// RequestVote asks a server for its vote.
func (c *Client) RequestVote(to raft.NodeID, a raft.RequestVoteArgs, done func(raft.RequestVoteReply, error)) {
	timeout := voteTimeout
	if a.PreVote {
		timeout = c.opts.CallTimeout
	}
	call := newCall(kindRequestVoteArgs, a, EncodeRequestVoteArgs, DecodeRequestVoteReply, done)
	c.call(to, forCalls, call, timeout)
}

// AppendEntries sends a server entries, or a heartbeat.
func (c *Client) AppendEntries(to raft.NodeID, a raft.AppendEntriesArgs, done func(raft.AppendEntriesReply, error)) {
	call := newCall(kindAppendEntriesArgs, a, EncodeAppendEntriesArgs, DecodeAppendEntriesReply, done)
	call.inOrder = len(a.Entries) > 0
	c.call(to, forCalls, call, c.opts.CallTimeout)
}

// InstallSnapshot sends a server a chunk of a snapshot.
func (c *Client) InstallSnapshot(to raft.NodeID, a raft.InstallSnapshotArgs, done func(raft.InstallSnapshotReply, error)) {
	call := newCall(kindInstallSnapshotArgs, a, EncodeInstallSnapshotArgs, DecodeInstallSnapshotReply, done)
	call.inOrder = true
	c.call(to, forSnapshots, call, snapshotTimeout)
}

// TimeoutNow asks a server to start an election at once.
func (c *Client) TimeoutNow(to raft.NodeID, a raft.TimeoutNowArgs, done func(raft.TimeoutNowReply, error)) {
	call := newCall(kindTimeoutNowArgs, a, EncodeTimeoutNowArgs, DecodeTimeoutNowReply, done)
	c.call(to, forCalls, call, c.opts.CallTimeout)
}

// ReadIndex asks the leader for an index from which a read may be served.
func (c *Client) ReadIndex(to raft.NodeID, a raft.ReadIndexArgs, done func(raft.ReadIndexReply, error)) {
	call := newCall(kindReadIndexArgs, a, EncodeReadIndexArgs, DecodeReadIndexReply, done)
	c.call(to, forCalls, call, readIndexTimeout)
}

// ClientRequest has the leader carry out a client's request (thesis, figure 6.1), and returns
// its reply. The error is raft.ErrOutcomeUnknown if the request may have arrived. After any
// other error it did not, and never will. The request must not change afterwards.
func (c *Client) ClientRequest(ctx context.Context, to raft.NodeID, request []byte) (reply []byte, err error) {
	ended := make(chan struct{})
	call := newCall(kindClientRequestArgs, request, appendBytes, sameBytes, func(r []byte, e error) {
		reply, err = r, e
		close(ended)
	})
	call.inOrder = len(request) > largeFrame/2
	p := c.call(to, forRequests, call, requestTimeout)
	ping := time.NewTicker(pingAfter)
	defer ping.Stop()
	for {
		select {
		case <-ended:
			if err != nil && call.sent {
				err = raft.ErrOutcomeUnknown
			}
			return reply, err
		case <-ctx.Done():
			if p != nil {
				p.fail(call, ctx.Err())
			}
			<-ended
		case <-ping.C:
			// If the connection is silent for CallTimeout, it is replaced. One ping at a time serves all
			// requests that wait for the same server.
			if _, checking := c.checking.LoadOrStore(to, true); !checking {
				c.ping(to, forRequests, c.opts.CallTimeout, func() { c.checking.Delete(to) })
			}
		}
	}
}

// ping makes an empty request. done is called when it has ended.
func (c *Client) ping(to raft.NodeID, k connKind, timeout time.Duration, done func()) {
	c.call(to, k, newCall(kindClientRequestArgs, nil, appendBytes, sameBytes, func([]byte, error) { done() }), timeout)
}

// call gives a call to its peer, and returns that, or nil if there is none. If that fails, the
// callback needs a goroutine: it must not run inside the method.
func (c *Client) call(to raft.NodeID, k connKind, call *call, timeout time.Duration) *peer {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		go call.end(errClosed) // Close does not wait for it
		return nil
	}
	p := c.peer(to, k)
	err := errUnknown
	if p != nil {
		err = p.enqueue(call, timeout)
	}
	if err != nil {
		c.wg.Go(func() { call.end(err) })
	}
	return p
}

// peer returns the peer of a member, nil if the configuration has none. The caller holds mu.
func (c *Client) peer(id raft.NodeID, k connKind) *peer {
	key := peerKey{id, k}
	if p := c.peers[key]; p != nil {
		return p
	}
	m, found := c.members.Member(id)
	if !found {
		return nil
	}
	p := &peer{client: c, id: id, addr: m.RaftAddr, kind: k}
	p.work = sync.NewCond(&p.mu)
	p.ctx, p.cancel = context.WithCancelCause(context.Background())
	p.timer = time.AfterFunc(time.Hour, p.expire)
	c.wg.Go(p.write)
	c.peers[key] = p
	return p
}

// Reachable reports whether there is a connection to a member that has answered our hello.
// Connections are made for calls: a member is not reachable before the first one. Those for
// snapshots do not count.
func (c *Client) Reachable(id raft.NodeID) bool { return c.isConnected(id, forCalls) }

func (c *Client) isConnected(id raft.NodeID, k connKind) bool {
	c.mu.Lock()
	p := c.peers[peerKey{id, k}]
	c.mu.Unlock()
	return p != nil && p.reachable()
}

// Refusal returns why there is no connection to a member that runs, or "".
func (c *Client) Refusal(id raft.NodeID) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, k := range []connKind{forCalls, forRequests} {
		if p := c.peers[peerKey{id, k}]; p != nil {
			if reason := p.refusal(); reason != "" {
				return reason
			}
		}
	}
	return ""
}

// Close ends all open calls with an error and waits until the client's goroutines have
// ended. Later calls end with an error, too.
func (c *Client) Close() {
	c.mu.Lock()
	c.closed = true
	for _, p := range c.peers {
		p.close(errClosed)
	}
	c.mu.Unlock()
	c.wg.Wait()
}
