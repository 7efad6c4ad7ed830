package workload

// This file checks the storage quota: concurrent writers never exceed it, even across a failover.
//
// The quota has room for two large values, and four writers compete for that room. Each writer tries to store a value,
// lists all large values, and deletes its own again. No list may have more than two values.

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
	maxLargeValues = 2
	fillerCount    = 2 * maxLargeValues
	largePrefix    = "large/"
)

// A filler is a writer of large values.
type filler struct {
	*run.HTTPClient
	prefix     string // of this filler's keys
	value      string
	writeCount int
	storedKeys []string // this filler's keys in the latest list
}

// fillStore runs the fillers independently until the faults end, and then makes them race.
func fillStore(r *run.Env) {
	if r.World.Quota == 0 {
		return // This seed's cluster has no quota.
	}
	valueSize := r.World.Quota/(maxLargeValues+1) + 1 // One value too many then just exceeds the quota.
	value := strings.Repeat("x", int(valueSize))
	fillers := make([]*filler, fillerCount)
	testkit.Concurrently(fillerCount, func(k int) {
		c := r.NewHTTPClient(history.Quota, fmt.Sprint("filler ", k+1), k%r.Size, run.NodeTimeout)
		f := &filler{HTTPClient: c, prefix: fmt.Sprintf("%s%d/", largePrefix, k), value: value}
		fillers[k] = f
		for r.Running() {
			r.Think(40 * time.Millisecond)
			f.storeAndCheck()
			f.deleteStored()
		}
	})
	raceForRoom(r, fillers)
}

// raceForRoom starts the writes of all fillers within about two commits. The leader then admits some writes just as it
// applies others, and must count both against the quota. Independent writers rarely come so close.
func raceForRoom(r *run.Env, fillers []*filler) {
	const rounds = 15
	commitTime := 2*r.World.Delay + r.World.Fsync
	for range rounds {
		testkit.Concurrently(len(fillers), func(k int) {
			r.Sleep(rand.N(2 * commitTime))
			fillers[k].storeAndCheck()
		})
		testkit.Concurrently(len(fillers), func(k int) { fillers[k].deleteStored() })
	}
}

// storeAndCheck tries to store a value under a new key, and then counts the large values of all fillers. The write's
// response does not matter, because the list shows whether the write took effect.
func (f *filler) storeAndCheck() {
	f.writeCount++
	key := fmt.Sprint(f.prefix, f.writeCount)
	f.Send(http.MethodPut, "/v1/kv/"+key, f.value)
	list := f.Send(http.MethodGet, "/v1/kv?prefix="+largePrefix+"&values=false", "")
	if list.Outcome != history.Succeeded {
		f.NextNode()
		return
	}

	keys := listedKeys(list)
	f.Checked(history.Quota, 1)
	if len(keys) > maxLargeValues {
		summary := fmt.Sprintf("the store exceeds its quota of %d bytes", f.World.Quota)
		evidence := list.As("list → %d values of %d bytes", len(keys), len(f.value))
		f.Violate(verdict.WrongResult, history.Quota, summary, evidence)
	}
	for _, key := range keys {
		if strings.HasPrefix(key, f.prefix) {
			f.storedKeys = append(f.storedKeys, key)
		}
	}
}

// deleteStored makes room again. If a delete fails, the next list finds the key, and the filler tries again.
func (f *filler) deleteStored() {
	for _, key := range f.storedKeys {
		f.Send(http.MethodDelete, "/v1/kv/"+key, "")
	}
	f.storedKeys = nil
}
