package workload

// This file checks the storage quota: concurrent writers never exceed it, even across a failover.
//
// The quota has room for two large values, and four writers compete for that room. Each writer tries to store a value,
// lists all large values, and deletes its own value again. No list may have more than two values.

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"dbdb/tests/partition/history"
	"dbdb/tests/partition/run"
	"dbdb/tests/testkit"
	"dbdb/tests/verdict"
)

const (
	// maxLargeValues is how many large values fit the quota. The room that they leave is for the other workloads.
	maxLargeValues   = 2
	largeWriterCount = 2 * maxLargeValues
	largePrefix      = "large/"
)

// A largeWriter is one of the clients that compete for the quota.
type largeWriter struct {
	*run.HTTPClient // sends the requests, and has the run's clock and verdicts

	prefix     string // of this writer's keys
	value      string
	writeCount int
	storedKeys []string // this writer's keys in the latest list
}

// fillStore runs the writers independently until the faults end, and then makes them race.
func fillStore(env *run.Env) {
	if env.World.Quota == 0 {
		return // This seed's cluster has no quota.
	}
	valueSize := env.World.Quota/(maxLargeValues+1) + 1 // One value too many then just exceeds the quota.
	value := strings.Repeat("x", int(valueSize))
	writers := make([]*largeWriter, largeWriterCount)
	testkit.Concurrently(largeWriterCount, func(k int) {
		c := env.NewHTTPClient(history.Quota, fmt.Sprint("filler ", k+1), k%env.Size, run.NodeTimeout)
		w := &largeWriter{HTTPClient: c, prefix: fmt.Sprintf("%s%d/", largePrefix, k), value: value}
		writers[k] = w
		for env.Running() {
			env.Think(40 * time.Millisecond)
			w.storeAndCheck()
			w.deleteStored()
		}
	})
	raceForRoom(env, writers)
}

// raceForRoom starts the writes of all writers within about two commits. The leader then admits some writes just as it
// applies others, and must count both against the quota. Independent writers rarely come so close.
func raceForRoom(env *run.Env, writers []*largeWriter) {
	const rounds = 15
	roundTrip := 2 * env.World.Delay
	commitTime := roundTrip + env.World.Fsync
	for range rounds {
		testkit.Concurrently(len(writers), func(k int) {
			env.Sleep(rand.N(2 * commitTime))
			writers[k].storeAndCheck()
		})
		testkit.Concurrently(len(writers), func(k int) { writers[k].deleteStored() })
	}
}

// storeAndCheck tries to store a value under a new key, and then counts the large values of all writers. The write's
// response does not matter, because the list shows whether the write took effect. storeAndCheck notes the writer's own
// keys in that list for deleteStored.
func (w *largeWriter) storeAndCheck() {
	w.writeCount++
	key := fmt.Sprint(w.prefix, w.writeCount)
	w.Send(http.MethodPut, "/v1/kv/"+key, w.value)
	list := w.Send(http.MethodGet, "/v1/kv?prefix="+largePrefix+"&values=false", "")
	if list.Outcome != history.Succeeded {
		w.NextNode()
		return
	}

	keys := listedKeys(list)
	w.Checked(history.Quota, 1)
	if len(keys) > maxLargeValues {
		summary := fmt.Sprintf("the store exceeds its quota of %d bytes", w.World.Quota)
		evidence := list.As("list → %d values of %d bytes", len(keys), len(w.value))
		w.Violate(verdict.WrongResult, history.Quota, summary, evidence)
	}
	for _, key := range keys {
		if strings.HasPrefix(key, w.prefix) {
			w.storedKeys = append(w.storedKeys, key)
		}
	}
}

// deleteStored makes room again. If a delete fails, the next list finds the key, and the writer tries again.
func (w *largeWriter) deleteStored() {
	for _, key := range w.storedKeys {
		w.Send(http.MethodDelete, "/v1/kv/"+key, "")
	}
	w.storedKeys = nil
}
