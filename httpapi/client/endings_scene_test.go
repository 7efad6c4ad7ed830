package client_test

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/httpapi/client"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file runs the cases of TestEveryCallMeetsEveryEnding. An ending is an event that cuts calls short, such as a
// cancellation or an outage. A proxy holds each call at a chosen moment. Then the ending strikes, and the test records
// what the call returns, and whether its write was applied.

// endingMoment is how far a call has come when the ending strikes.
type endingMoment string

const (
	beforeTheCall  endingMoment = "before the call"
	atFirstRequest endingMoment = "at its first request" // For most writes, this request is a preparatory read.
	beforeItsWrite endingMoment = "before its write is applied"
	afterItsRead   endingMoment = "after its read is served"
	afterItsWrite  endingMoment = "after its write is applied"
	whileWaiting   endingMoment = "while it waits"
)

var (
	momentsOfRead  = []endingMoment{beforeTheCall, atFirstRequest, afterItsRead}
	momentsOfWrite = []endingMoment{beforeTheCall, atFirstRequest, beforeItsWrite, afterItsWrite}
	momentsOfWatch = []endingMoment{beforeTheCall, atFirstRequest, whileWaiting}
	momentsOfWait  = []endingMoment{whileWaiting}
)

const (
	// endingStep is long enough for every call to reach its moment, and too short for a call to hedge.
	endingStep         = 100 * time.Millisecond
	endingRetryTimeout = 2 * time.Second
)

// endingScene is the cluster on which all calls meet one ending. A cluster for each call would take too long to start.
type endingScene struct {
	t        *testing.T
	node     endpoint
	observer *client.Client // reaches the node without a proxy
	stranger http.Handler   // forwards to an unrelated cluster, if the ending needs one
	cells    []*endingCell

	start     time.Time
	hasStruck chan struct{} // closed once the ending has struck
	// connections ends when the ending breaks the requests that were in flight at the node.
	connections context.Context
}

// endingCell is one call that meets one ending at one moment. It has its own key, client and proxy.
type endingCell struct {
	call   endingCall
	ending ending
	moment endingMoment

	scene  *endingScene
	key    string
	client *client.Client
	lease  *client.Lease

	// These fields are the outcome. The times count from the start of the scene.
	err                               error
	began, struck, returned           time.Duration
	hasEffectAtReturn, hasEffectLater bool

	// The cell's proxy records the call's progress in these fields.
	mu               sync.Mutex
	hasBegun         bool
	hasReachedMoment bool
	hasSentWrite     bool
	oldConnections   map[string]bool // the connections that carried a request before the ending struck
	leaks            []string        // the requests that the unrelated cluster should not have received
}

// playEnding brings each call to its moment, lets the ending strike, and records what follows.
func playEnding(t *testing.T, e ending) []*endingCell {
	s := newEndingScene(t, e)
	ctx, strike := t.Context(), func() {}
	if e.arm != nil {
		ctx, strike = e.arm(s)
	}
	connections, breakConnections := context.WithCancel(t.Context())
	defer breakConnections()
	s.connections = connections
	var calls sync.WaitGroup
	for _, call := range endingCalls {
		for _, moment := range call.moments {
			c := s.addCell(call, e, moment)
			calls.Go(func() { c.play(ctx) })
		}
	}

	time.Sleep(2 * endingStep)
	strike()
	struck := time.Since(s.start)
	close(s.hasStruck)
	if !e.losesQuorum {
		breakConnections()
	}
	calls.Wait()

	// Writes that were held up or uncommitted may still be applied, and abandoned registrations expire.
	s.node.cluster.Heal()
	s.node.cluster.Leader()
	time.Sleep(endingShortTTL + time.Second)
	entries, err := s.observer.List(t.Context(), "")
	require.NoError(t, err)
	for _, c := range s.cells {
		c.struck = struck
		c.hasEffectLater = c.hasEffect(entries)
	}
	return s.cells
}

func newEndingScene(t *testing.T, e ending) *endingScene {
	var cluster *dbdbtest.Cluster
	if e.losesQuorum {
		cluster = dbdbtest.NewVirtual(t, 2, dbdbtest.RequestTimeout(endingQuorumWait))
	} else {
		cluster = dbdbtest.NewVirtual(t, 1)
	}
	s := &endingScene{t: t, node: endpointOf(cluster, cluster.Leader()), hasStruck: make(chan struct{})}
	s.observer = dial(s.node)
	if e.hasStranger {
		s.stranger = forward(newNode(t))
	}
	s.start = time.Now()
	return s
}

func (s *endingScene) addCell(call endingCall, e ending, moment endingMoment) *endingCell {
	c := &endingCell{call: call, ending: e, moment: moment, scene: s, oldConnections: map[string]bool{}}
	c.key = fmt.Sprintf("cell%03d", len(s.cells))
	front := proxy(s.t, s.node, c.handle)
	cfg := client.Config{FixedEndpoints: !e.hasStranger, Token: "secret", RetryTimeout: endingRetryTimeout}
	if call.limit != 0 {
		cfg.RetryTimeout = time.Minute // so that only the call's own limit can end it in time
	}
	// Every address leads to the proxy, even an address that the client discovers.
	cfg.Dial = func(ctx context.Context, _ string) (net.Conn, error) {
		return s.node.cluster.Dial(ctx, front.addr)
	}
	c.client = open(cfg, front)
	s.cells = append(s.cells, c)
	return c
}

func (s *endingScene) isAfterStrike() bool {
	select {
	case <-s.hasStruck:
		return true
	default:
		return false
	}
}

// play prepares the cell's key, makes the call, and records the outcome.
func (c *endingCell) play(ctx context.Context) {
	s := c.scene
	defer c.client.Close()
	prepare := c.call.prepare
	if prepare == nil {
		prepare = setOldValue
	}
	err := prepare(ctx, c)
	if !assert.NoError(s.t, err, c.call.name) {
		return
	}
	time.Sleep(endingStep - time.Since(s.start))
	if c.moment == beforeTheCall {
		<-s.hasStruck
	}
	c.mu.Lock()
	c.hasBegun = true
	c.hasReachedMoment = c.moment == beforeTheCall || c.moment == whileWaiting
	c.mu.Unlock()

	stuck := time.AfterFunc(time.Minute, c.client.Close) // a call that never ends fails its cell, not the whole test
	defer stuck.Stop()
	c.began = time.Since(s.start)
	c.err = c.call.run(ctx, c)
	c.returned = time.Since(s.start)

	if c.call.effect != nil {
		// The node is the leader, or was the last one, so a stale read shows all that was applied.
		entries, _, err := s.observer.Page(s.t.Context(), client.PageOptions{Prefix: c.key, Stale: true})
		assert.NoError(s.t, err)
		c.hasEffectAtReturn = c.hasEffect(entries)
	}
	time.Sleep(time.Second) // closing the client at once would hide a write that it sends after the call
}

func (c *endingCell) hasEffect(entries []client.Entry) bool {
	value := ""
	for _, e := range entries {
		if e.Key == c.key {
			value = e.Value
		}
	}
	return c.call.effect != nil && c.call.effect(value)
}

func writesKeys(r *http.Request) bool { return r.URL.Path == "/apply" || r.Method == http.MethodPut }

// handle is the cell's proxy. It passes requests on until the call reaches its moment, and then holds them up
// until the ending strikes.
func (c *endingCell) handle(w http.ResponseWriter, r *http.Request, node http.Handler) {
	s := c.scene
	isLater := s.isAfterStrike()
	isPaused := c.observe(r, isLater)
	switch {
	case isLater && c.ending.hasStranger && r.Host == s.node.addr:
		c.meetStranger(w, r)
	case isLater:
		c.ending.later(w, r, node)
	case isPaused:
		if c.moment == afterItsRead || c.moment == afterItsWrite {
			node = serveInAdvance(r, node)
		}
		<-s.hasStruck
		c.ending.paused(w, r, node)
	default:
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		stop := context.AfterFunc(s.connections, cancel)
		defer stop()
		node.ServeHTTP(w, r.WithContext(ctx))
	}
}

// observe records a request, and reports whether the call has reached its moment.
func (c *endingCell) observe(r *http.Request, isLater bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !isLater {
		c.oldConnections[r.RemoteAddr] = true
	}
	if !c.hasBegun {
		return false
	}
	c.hasSentWrite = c.hasSentWrite || writesKeys(r)
	if isLater || c.moment == whileWaiting {
		return false
	}
	if c.moment == atFirstRequest || c.moment == afterItsRead || writesKeys(r) {
		c.hasReachedMoment = true
	}
	return c.hasReachedMoment
}

// serveInAdvance lets the node serve a request now, and returns a handler that only replays the response.
func serveInAdvance(r *http.Request, node http.Handler) http.Handler {
	response := httptest.NewRecorder()
	node.ServeHTTP(response, r)
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		maps.Copy(w.Header(), response.Header())
		w.WriteHeader(response.Code)
		_, _ = response.Body.WriteTo(w)
	})
}

// meetStranger passes a request to the unrelated cluster, and records it as a leak unless it is harmless. On a new
// connection, the client may only request /healthz, without its token. The client cannot know that an old connection
// now leads to another cluster, as it may behind a load balancer, so there the node must reject the request.
func (c *endingCell) meetStranger(w http.ResponseWriter, r *http.Request) {
	recordLeak := func(status int) {
		c.mu.Lock()
		defer c.mu.Unlock()
		asksForCluster := r.URL.Path == "/healthz" && r.Header.Get("Authorization") == ""
		isRefused := c.oldConnections[r.RemoteAddr] && status == http.StatusConflict
		if !asksForCluster && !isRefused {
			c.leaks = append(c.leaks, fmt.Sprint(r.Method, " ", r.URL, ": ", status))
		}
	}
	c.scene.stranger.ServeHTTP(noteStatus{w, recordLeak}, r)
}

// noteStatus calls note just before the header is sent.
type noteStatus struct {
	http.ResponseWriter
	note func(status int)
}

func (n noteStatus) WriteHeader(status int) {
	n.note(status)
	n.ResponseWriter.WriteHeader(status)
}

func (n noteStatus) Unwrap() http.ResponseWriter { return n.ResponseWriter }
