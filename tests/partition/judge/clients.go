package judge

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"dbdb/tests/partition/history"
)

// This file has the clients, which produce the operations that check.go judges. They use two kinds of key:
//
//   - All clients read and overwrite a few hot keys, where a stale read soon shows.
//   - A write-once key is set only once, perhaps deleted, and read after all faults. It shows a lost write, which the
//     next write would hide on a hot key.

const (
	hotKeyCount     = 3
	writeOncePrefix = "once"
)

// A client works in rounds. In each round, a reader reads a hot key, and a writer sets one key.
const (
	pauseAfterRound       = 40 * time.Millisecond
	roundsPerWriteOnceKey = 10                        // In one of this many rounds, the writer's key is a write-once key.
	roundsPerDelete       = 4 * roundsPerWriteOnceKey // The writer deletes every fourth of those keys again.
)

// randomHotKey returns one of the hot keys. Like every key, it ends in a suffix that differs between runs.
func (j *judge) randomHotKey() string { return fmt.Sprint("hot", rand.IntN(hotKeyCount), j.keySuffix) }

// writeOnceKey returns the write-once key that gets the given value.
func (j *judge) writeOnceKey(value string) string { return writeOncePrefix + value + j.keySuffix }

func isWriteOnceKey(key string) bool { return strings.HasPrefix(key, writeOncePrefix) }

// startClients starts a writer and a reader for each node. The returned function stops them, and waits for them.
func (j *judge) startClients() (stop func()) {
	ctx, cancel := context.WithCancel(j.ctx)
	var clients sync.WaitGroup
	startClient := func(request func(round int)) {
		clients.Go(func() {
			for round := 0; ctx.Err() == nil; round++ {
				request(round)
				time.Sleep(pauseAfterRound)
			}
		})
	}
	for _, n := range allNodes {
		startClient(func(round int) { j.writeNext(n, round) })
		startClient(func(int) { j.read(n, j.randomHotKey()) })
	}
	return func() {
		cancel()
		clients.Wait()
	}
}

// writeNext is one round of node n's writer. No other write has its value, so a read shows which write it has seen.
func (j *judge) writeNext(n, round int) {
	value := fmt.Sprintf("%d-%d", n+1, round)
	if round%roundsPerWriteOnceKey != 0 {
		j.write(n, j.randomHotKey(), value)
		return
	}
	set := j.write(n, j.writeOnceKey(value), value)
	isDeleteRound := round%roundsPerDelete == roundsPerWriteOnceKey // These are the rounds 10, 50, 90 and so on.
	if isDeleteRound && set.succeeded() {
		j.write(n, set.key, noValue)
	}
}

// expectService waits until the clients have had a successful write and a successful read at any of the given nodes.
// Only requests that are sent from now on count. If that takes longer than serviceLimit, expectService reports the
// problem. Each call counts as one check of the guarantee Progress.
func (j *judge) expectService(nodes []int, problem string) {
	from := j.now()
	deadline := from + serviceLimit
	expectSuccess := func(kind string, isOfKind func(operation) bool) {
		isExpected := func(op operation) bool {
			return isOfKind(op) && op.succeeded() && op.Call >= from && slices.Contains(nodes, op.node)
		}
		summary := fmt.Sprintf("%s: no %s has succeeded within %v", problem, kind, serviceLimit)
		j.expectWithin(deadline-j.now(), history.Progress, summary, func() bool { return j.hasOperation(isExpected) })
	}
	expectSuccess("write", func(op operation) bool { return op.isWrite })
	expectSuccess("read", func(op operation) bool { return !op.isWrite })
	j.result.Checked[history.Progress]++
}

func (j *judge) hasOperation(matches func(operation) bool) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.ContainsFunc(j.ops, matches)
}

// writeUntilAcknowledged sets new write-once keys at one node after another, and returns right after the first
// success. Each call needs another suffix, to keep the keys and values unique.
func (j *judge) writeUntilAcknowledged(suffix string) {
	attempt := 0
	j.expectWithin(serviceLimit, history.Progress, "no node acknowledges a write", func() bool {
		attempt++
		value := fmt.Sprint(attempt, suffix)
		n := attempt % Nodes
		set := j.write(n, j.writeOnceKey(value), value)
		return set.succeeded()
	})
}

// readWriteOnceKeys reads each write-once key whose set was acknowledged. A follower may refuse reads, so after a
// failure it moves on to the next node. The clients must have stopped.
func (j *judge) readWriteOnceKeys() {
	n := 0
	for _, op := range j.ops { // The reads are appended to j.ops, but the loop sees only the earlier operations.
		isAcknowledgedSet := op.succeeded() && op.value != noValue
		if !isAcknowledgedSet || !isWriteOnceKey(op.key) {
			continue
		}
		j.expectWithin(serviceLimit, history.Progress, "after the faults, no node serves a read of "+op.key, func() bool {
			get := j.read(n, op.key)
			if !get.succeeded() {
				n = (n + 1) % Nodes
			}
			return get.succeeded()
		})
	}
}

// latestOfEachClient returns each node's latest write and latest read.
func latestOfEachClient(ops []operation) (latest []operation) {
	for _, op := range ops {
		isOfSameClient := func(old operation) bool { return old.node == op.node && old.isWrite == op.isWrite }
		latest = slices.DeleteFunc(latest, isOfSameClient)
		latest = append(latest, op)
	}
	return latest
}
