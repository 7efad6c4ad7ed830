package partition

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"
)

const (
	fittingValues = 2 // so many large values fit the quota, and leave room for the other workloads
	fillerCount   = 2 * fittingValues
)

// filler stores large values under its own prefix.
type filler struct {
	*httpClient
	prefix  string
	value   string
	written int
	stored  []string // its keys in the latest list
}

// fillStore has more writers than the quota has room for. Each stores a large value, checks the total, and deletes
// its value again.
func fillStore(r *run) {
	if r.world.Quota == 0 {
		return
	}
	value := strings.Repeat("x", int(r.world.Quota/(fittingValues+1))+1)
	fillers := make([]*filler, fillerCount)
	concurrently(fillerCount, func(k int) {
		c := r.newHTTPClient(quota, fmt.Sprint("filler ", k+1), k%r.size, nodeTimeout)
		fillers[k] = &filler{httpClient: c, prefix: fmt.Sprintf("large/%d/", k), value: value}
		for r.running() {
			r.think(40 * time.Millisecond)
			fillers[k].fill()
			fillers[k].clear()
		}
	})
	raceForRoom(r, fillers)
}

// raceForRoom has the leader admit some writes just as it applies others. Independent writers rarely come so close.
func raceForRoom(r *run, fillers []*filler) {
	const rounds = 15
	commitTime := 2*r.world.Delay + r.world.Fsync
	for range rounds {
		concurrently(len(fillers), func(k int) {
			r.sleep(rand.N(2 * commitTime))
			fillers[k].fill()
		})
		concurrently(len(fillers), func(k int) { fillers[k].clear() })
	}
}

// fill tries to store a value, and checks the total.
func (f *filler) fill() {
	f.written++
	f.send(http.MethodPut, fmt.Sprint("/v1/kv/", f.prefix, f.written), f.value)
	list := f.send(http.MethodGet, "/v1/kv?prefix=large/&values=false", "")
	if list.Outcome != succeeded {
		f.nextNode()
		return
	}
	entries := list.entries()
	f.checked(quota, 1)
	if len(entries) > fittingValues {
		summary := fmt.Sprintf("the store exceeds its quota of %d bytes", f.world.Quota)
		f.violate(quota, summary, list.as("list → %d values of %d bytes", len(entries), len(f.value)))
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Key, f.prefix) {
			f.stored = append(f.stored, e.Key)
		}
	}
}

func (f *filler) clear() {
	for _, key := range f.stored {
		f.send(http.MethodDelete, "/v1/kv/"+key, "")
	}
	f.stored = nil
}
