package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"dbdb/cmd/dbdb/cli"
	"dbdb/cmd/dbdb/internal/supervisor"
	dbdb "dbdb/httpapi/client"
	"dbdb/kvstore/cluster"
)

// Exit codes of dbdb lock. No usual command has them.
const (
	exitHeld   = 201 // by another client, with --try or after --wait
	exitLost   = 202
	exitNoLock = 203
)

func lockSeconds(v string) (time.Duration, error) {
	ttl, err := seconds(v)
	if err == nil && ttl < 5*time.Second {
		err = errors.New("the minimum is 5s, so that the lock survives a leader election")
	}
	return ttl, err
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
	c.ttl = cmp.Or(c.ttl, 10*time.Second)
	// A signal ends the wait, but not the lease: the command may need time to shut down.
	holding, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	keepHolding := context.AfterFunc(ctx, end)
	lease, err := c.acquire(holding)
	if !keepHolding() {
		if err == nil {
			_ = lease.Release() // otherwise it expires
		}
		return cli.Exit(128+int(syscall.SIGINT), "interrupted")
	}
	if err != nil {
		return err
	}
	cmd.CatchSignals()
	defer cmd.Close()
	code, lost, err := c.supervise(ctx, cmd, lease)
	if lost { // a release would only delay the exit
		return cli.Ended(exitLost)
	}
	_ = lease.Release() // otherwise it expires
	return cmp.Or(err, cli.Ended(code))
}

func (c *client) acquire(ctx context.Context) (*dbdb.Lease, error) {
	lock := c.db.Lock
	if c.try {
		lock = c.db.TryLock
	}
	lease, err := lock(ctx, c.words[0], dbdb.LockOptions{TTL: c.ttl, Value: c.lockValue, MaxWait: c.wait, OnWait: func(holder dbdb.Entry) {
		if holder.TTL == 0 {
			fmt.Fprintf(c.Err, "dbdb: waiting until you delete the key %q, which has the value %s and no TTL\n", holder.Key, cluster.Shorten(holder.Value))
		} else {
			fmt.Fprintf(c.Err, "dbdb: waiting for %s, which holds the lock %q\n", cluster.Shorten(holder.Value), holder.Key)
		}
	}})
	if _, held := errors.AsType[*dbdb.LockedError](err); held {
		return nil, cli.Exit(exitHeld, "%w", err)
	} else if err != nil {
		return nil, cli.Exit(exitNoLock, "cannot acquire the lock: %w", c.explain(err))
	}
	return lease, nil
}

// deadlines leave the command the second half of the TTL to shut down.
func (c *client) deadlines(lease *dbdb.Lease) supervisor.Lease {
	expiry := supervisor.Now() + lease.Remaining() // in this order, a pause cannot extend it
	return supervisor.Lease{TerminateAt: expiry - c.ttl/2, KillAt: expiry - c.ttl/100}
}

// supervise runs the command, and passes each renewal on to its guard, which enforces the deadlines.
func (c *client) supervise(ctx context.Context, cmd *supervisor.Command, lease *dbdb.Lease) (code int, wasLost bool, err error) {
	if err := cmd.Start(c.deadlines(lease), fmt.Sprint("DBDB_LOCK_INDEX=", lease.Token())); err != nil {
		return 0, false, err
	}
	var lost atomic.Bool
	var relay sync.WaitGroup
	defer relay.Wait()
	running, exited := context.WithCancel(lease.Context())
	defer exited()
	relay.Go(func() {
		for running.Err() == nil {
			select {
			case <-lease.Renewed():
				cmd.SetLease(c.deadlines(lease))
			case <-running.Done():
			}
		}
		if context.Cause(running) == dbdb.ErrLeaseLost {
			lost.Store(true)
			cmd.Kill() // first, because stderr may block
			fmt.Fprintf(c.Err, "dbdb: the lock %q was lost: terminating the command\n", c.words[0])
		}
	})
	defer context.AfterFunc(ctx, cmd.Terminate)()
	code = cmd.Wait(func(e supervisor.Event) {
		if e.Unkillable != 0 {
			fmt.Fprintf(c.Err, "dbdb: not permitted to kill process %d, which keeps running without the lock: run dbdb lock as its user\n", e.Unkillable)
		}
		if e.Expiring && !lost.Swap(true) {
			c.reportExpiry(lease)
		}
	})
	return code, lost.Load(), nil
}

// reportExpiry says why the command is terminated. A rejected token would otherwise look like an outage.
func (c *client) reportExpiry(lease *dbdb.Lease) {
	fmt.Fprintf(c.Err, "dbdb: no node has renewed the lock %q for %v: terminating the command\n", c.words[0], c.ttl/2)
	if err := lease.RenewalError(); errors.Is(err, dbdb.ErrRejected) {
		fmt.Fprintf(c.Err, "dbdb: the last renewal was rejected: %v\n", c.explain(err))
	}
}
