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

// This file has the clients, which produce the history that check.go judges. They use two kinds of key:
//
//   - All clients read and overwrite a few hot keys, where a stale read soon shows.
//   - A once key is set only once, perhaps deleted, and read after all faults. It shows a lost write, which the next
//     write would hide on a hot key.

const (
	hotKeyCount = 3
	oncePrefix  = "once"

	requestPause = 40 * time.Millisecond // A client waits this long after each round.
	onceKeyEvery = 10                    // A writer sets a once key in one of this many rounds.
	deleteEvery  = 4 * onceKeyEvery      // It deletes that key again in one of this many rounds.
)

func (j *judge) randomHotKey() string { return fmt.Sprint("hot", rand.IntN(hotKeyCount), j.keySuffix) }

// onceKey returns the once key that gets the given value.
func (j *judge) onceKey(value string) string { return oncePrefix + value + j.keySuffix }

func isOnceKey(key string) bool { return strings.HasPrefix(key, oncePrefix) }

// startClients starts a writer and a reader for each node. The returned function stops them, and waits for them.
func (j *judge) startClients() (stop func()) {
	ctx, cancel := context.WithCancel(j.ctx)
	var clients sync.WaitGroup
	startClient := func(request func(round int)) {
		clients.Go(func() {
			for round := 0; ctx.Err() == nil; round++ {
				request(round)
				time.Sleep(requestPause)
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
	if round%onceKeyEvery != 0 {
		j.write(n, j.randomHotKey(), value)
		return
	}
	set := j.write(n, j.onceKey(value), value)
	isDeleteRound := round%deleteEvery == onceKeyEvery
	if isDeleteRound && set.succeeded() {
		j.write(n, set.key, noValue)
	}
}

// awaitService waits until the given nodes have served a write and a read that were sent from now on. If that takes
// longer than serviceLimit, it reports the problem.
func (j *judge) awaitService(nodes []int, problem string) {
	from := j.now()
	deadline := from + serviceLimit
	awaitSuccess := func(kind string, isOfKind func(operation) bool) {
		isAwaited := func(op operation) bool {
			return isOfKind(op) && op.succeeded() && op.Call >= from && slices.Contains(nodes, op.node)
		}
		summary := fmt.Sprintf("%s: no %s has succeeded within %v", problem, kind, serviceLimit)
		j.await(deadline-j.now(), history.Progress, summary, func() bool { return j.hasOperation(isAwaited) })
	}
	awaitSuccess("write", func(op operation) bool { return op.isWrite })
	awaitSuccess("read", func(op operation) bool { return !op.isWrite })
	j.result.Checked[history.Progress]++
}

func (j *judge) hasOperation(matches func(operation) bool) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.ContainsFunc(j.ops, matches)
}

// awaitAcknowledgment sets new once keys at one node after another, and returns right after the first success. Each
// call needs another suffix, to keep the keys and values unique.
func (j *judge) awaitAcknowledgment(suffix string) {
	attempt := 0
	j.await(serviceLimit, history.Progress, "no node acknowledges a write", func() bool {
		attempt++
		value := fmt.Sprint(attempt, suffix)
		set := j.write(attempt%Nodes, j.onceKey(value), value)
		return set.succeeded()
	})
}

// readKeysWrittenOnce reads each once key whose set was acknowledged. A follower may refuse reads, so a failure moves
// on to the next node. The clients must have stopped.
func (j *judge) readKeysWrittenOnce() {
	n := 0
	for _, op := range j.ops {
		isAcknowledgedSet := op.succeeded() && op.value != noValue
		if !isAcknowledgedSet || !isOnceKey(op.key) {
			continue
		}
		j.await(serviceLimit, history.Progress, "after the faults, no node serves a read of "+op.key, func() bool {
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
