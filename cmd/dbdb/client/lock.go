package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"dbdb/cmd/dbdb/cli"
	"dbdb/cmd/dbdb/internal/supervisor"
	"dbdb/cmd/dbdb/internal/transport"
	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
)

// Exit codes of dbdb lock. No usual command has them.
const (
	exitHeld   = 201 // by another one, with --try or after --wait
	exitLost   = 202
	exitNoLock = 203
)

var (
	errFree = errors.New("the lock is free")
	errLost = errors.New("the lock was lost") // its key has gone, or another one has it
)

const (
	forever      = 100 * 365 * 24 * time.Hour
	lockPatience = 30 * time.Second // see patience
	tryPatience  = 5 * time.Second  // the least, also with --try
	// takeTimeout is longer than a node that works needs to answer.
	takeTimeout = 8 * time.Second
	// releaseTimeout is how long the exit code may wait for that.
	releaseTimeout = 5 * time.Second
)

func lockSeconds(v string) (int, error) {
	ttl, err := seconds(v)
	if err == nil && ttl < 5 {
		err = errors.New("the minimum is 5s, so that the lock survives a leader election")
	}
	return ttl, err
}

// holder has a lock, or wants it. The lock is a key with a ttl. The holder renews it, and counts from when
// the last request that succeeded was sent: the key stays at least that long.
type holder struct {
	*client
	key   string
	index string // of the key while this is its holder
	ttl   time.Duration
	until time.Time    // how long it waits for another holder
	since atomic.Int64 // when that request was sent, by supervisor.Now
	found chan string  // addresses of other nodes: see learnNodes
}

// lock runs a command while it holds a lock.
func lock(ctx context.Context, c *client) error {
	command := c.words[1:]
	if command[0] == "--" {
		command = command[1:]
	}
	if len(command) > 0 && command[0] == "-c" { // as flock has it
		return cli.Misuse("usage: dbdb lock [<flag> …] <key> sh -c <line>", "use sh -c to run a shell command")
	}
	if len(command) == 0 || strings.HasPrefix(command[0], "-") {
		return cli.Misuse("usage: dbdb lock [<flag> …] <key> <command> [<argument> …]", "flags go before the key, and the command after it")
	}
	if c.try && c.wait > 0 {
		return cli.Misuse(cli.HelpHint, "--try does not wait: use either it or --wait")
	}
	cmd, err := supervisor.New(command, c.Streams)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	h := &holder{client: c, key: c.words[0], ttl: time.Duration(cmp.Or(c.ttl, 10)) * time.Second}
	if h.until = time.Now(); !c.try {
		h.until = h.until.Add(cmp.Or(time.Duration(c.wait)*time.Second, forever))
	}
	if err := h.acquire(ctx); err != nil {
		return err
	}
	cmd.CatchSignals()
	defer cmd.Close()
	defer h.release(context.WithoutCancel(ctx))
	h.learnNodes(ctx)
	return h.run(ctx, cmd)
}

// acquire waits for the lock.
func (h *holder) acquire(ctx context.Context) error {
	name, _ := os.Hostname()
	mine := h.holds == "" // a value that no other one has
	value := cmp.Or(h.holds, fmt.Sprintf("%s-%d-%s", name, os.Getpid(), rand.Text()[:6]))
	for patience := h.newPatience(); ; {
		sent := supervisor.Now()
		a, err := h.take(ctx, value)
		switch {
		case ctx.Err() != nil:
			return cli.Exit(128+int(syscall.SIGINT), "interrupted")
		case err == nil:
			h.index = a.Header.Get("Dbdb-Index")
			h.since.Store(int64(sent))
		case a.Status == http.StatusPreconditionFailed:
			h.learnNodes(ctx)
			if h.index, err = h.waitFor(ctx, value, mine); err != nil {
				return err
			}
			patience = h.newPatience()
			patience.heard = true // the node may die, but its address was right
		case patience.isOver(a, err):
			return cli.Exit(exitNoLock, "cannot acquire the lock: %w", err)
		default:
			h.nextNode()
			cluster.Pause(ctx, importPause)
		}
		// An answer that took long says little about the present.
		if h.index != "" && (h.left() > h.ttl/2 || h.renew(ctx) == nil) {
			return nil
		}
		h.index = ""
	}
}

// patience is how long the nodes may take to find a leader, or to start again.
type patience struct {
	end   time.Time
	heard bool // a program listens at an address
}

func (h *holder) newPatience() patience {
	return patience{end: time.Now().Add(min(max(time.Until(h.until), tryPatience), lockPatience))}
}

// isOver reports whether a failure is final: the nodes refuse, or the addresses are wrong, or time is over.
func (p *patience) isOver(a transport.Response, err error) bool {
	_, asked := errors.AsType[*cli.Error](err) // see change
	p.heard = p.heard || asked || a.Status > 0
	return a.Refuses() || !p.heard || time.Now().After(p.end)
}

// take sets the key if it does not exist.
func (h *holder) take(ctx context.Context, value string) (transport.Response, error) {
	o := operation{Op: "set", Key: h.key, If: "0", TTL: int(h.ttl / time.Second)}
	o.Value, o.Base64 = textOrBytes([]byte(value))
	ctx, cancel := context.WithTimeout(ctx, takeTimeout)
	defer cancel()
	return h.apply(ctx, cluster.JSON(o))
}

// waitFor returns when the key may have gone. If it has the value of this holder, it returns its index: then
// an earlier request was carried out, although its answer did not come.
func (h *holder) waitFor(ctx context.Context, value string, mine bool) (index string, err error) {
	found, has, err := h.find(ctx)
	holder := cluster.Shorten(string(has))
	switch {
	case err != nil:
		h.nextNode()
		cluster.Pause(ctx, importPause)
		return "", nil
	case found.Index == 0:
		return "", nil
	case mine && string(has) == value:
		return strconv.FormatUint(found.Index, 10), nil
	case time.Until(h.until) <= 0:
		return "", cli.Exit(exitHeld, "%s holds the lock %q", holder, h.key)
	case found.TTL == 0:
		fmt.Fprintf(h.Err, "dbdb: waiting until you delete the key %q, which has the value %s and no TTL\n", h.key, holder)
	default:
		fmt.Fprintf(h.Err, "dbdb: waiting for %s, which holds the lock %q\n", holder, h.key)
	}
	if err := h.watchUntilFree(ctx); err != errFree && time.Until(h.until) > 0 { // this node has too many watches, or it stops
		h.nextNode()
		cluster.Pause(ctx, importPause)
	}
	return "", nil
}

func (h *holder) watchUntilFree(ctx context.Context) error {
	ctx, cancel := context.WithDeadline(ctx, h.until)
	defer cancel()
	isThere := false
	query := url.Values{"watch": {"true"}, "values": {"false"}, "prefix": {h.key}}
	return h.stream(ctx, "/v1/kv?"+query.Encode(), func(line []byte) error {
		var r record
		if err := json.Unmarshal(line, &r); err != nil {
			return err
		}
		switch {
		case r.Key == h.key, r.Reset:
			isThere = !r.Deleted && !r.Reset
		case r.Since != "" && !isThere:
			return errFree
		}
		return nil
	})
}

// keyPath is the path of a key. Apache refuses %2F, so a slash stays as it is, unless a proxy that cleans paths
// would make another key of it.
func keyPath(key string) string {
	escaped := url.PathEscape(key)
	if path.Clean("/"+key) == "/"+key {
		escaped = strings.ReplaceAll(escaped, "%2F", "/")
	}
	return "/v1/kv/" + escaped
}

// left is how long the key will certainly stay.
func (h *holder) left() time.Duration {
	return time.Duration(h.since.Load()) + h.ttl - supervisor.Now()
}

// renew begins the ttl anew, and returns errLost if there is nothing to renew.
func (h *holder) renew(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, h.ttl/10)
	defer cancel()
	sent := supervisor.Now()
	a, err := h.access.Do(ctx, http.MethodPost, h.target, keyPath(h.key)+"?renew=true", nil, h.index)
	p, _ := a.Problem()
	switch {
	case p.Code == api.UnknownKey.Code, p.Code == api.ConditionFailed.Code: // a proxy may answer 404 too
		return errLost
	case err == nil && a.Status < 300:
		h.since.Store(int64(sent))
		return nil
	}
	h.nextNode()
	return cmp.Or(err, h.judge(a))
}

// lease leaves the command the second half of the TTL to shut down.
func (h *holder) lease() supervisor.Lease {
	renewed := time.Duration(h.since.Load())
	return supervisor.Lease{TerminateAt: renewed + h.ttl/2, KillAt: renewed + h.ttl - h.ttl/100}
}

// run renews the lock until the command has ended.
func (h *holder) run(ctx context.Context, cmd *supervisor.Command) error {
	if err := cmd.Start(h.lease(), "DBDB_LOCK_INDEX="+h.index); err != nil {
		return err
	}
	running, end := context.WithCancel(context.WithoutCancel(ctx))
	var renewing sync.WaitGroup
	defer renewing.Wait()
	defer end()
	var lost atomic.Bool
	renewing.Go(func() {
		for cluster.Pause(running, min(h.ttl/10, time.Second)) {
			if h.renew(running) == errLost && running.Err() == nil {
				lost.Store(true)
				cmd.Kill() // first, because stderr may block
				fmt.Fprintf(h.Err, "dbdb: the lock %q was lost: terminating the command\n", h.key)
				return
			}
			cmd.SetLease(h.lease())
		}
	})
	defer context.AfterFunc(ctx, cmd.Terminate)()
	code := cmd.Wait(func(e supervisor.Event) {
		if e.Unkillable != 0 {
			fmt.Fprintf(h.Err, "dbdb: not permitted to kill process %d, which keeps running without the lock: run dbdb lock as its user\n", e.Unkillable)
		}
		if e.Expiring && !lost.Swap(true) {
			fmt.Fprintf(h.Err, "dbdb: no node has renewed the lock %q for %v: terminating the command\n", h.key, h.ttl/2)
		}
	})
	if lost.Load() {
		code = exitLost
	}
	return cli.Ended(code)
}

// release frees the lock for the next one, unless it is lost already.
func (h *holder) release(ctx context.Context) {
	body, _ := json.Marshal(operation{Op: "del", Key: h.key, If: json.Number(h.index)})
	ctx, cancel := context.WithTimeout(ctx, min(releaseTimeout, max(h.left()-h.ttl/2, 0)))
	defer cancel()
	for ctx.Err() == nil {
		a, err := h.apply(ctx, body)
		if err == nil || a.Refuses() {
			return
		}
		h.nextNode()
		cluster.Pause(ctx, importPause)
	}
}
