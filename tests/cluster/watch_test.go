package cluster

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// watcher follows a number that only counts up.
type watcher struct {
	t     *testing.T
	since string // of the last marker
	index int    // of the last change
	n     atomic.Int64
}

// A watcher goes on at the next node when its own dies, and misses no change.
func TestWatcherMissesNoChangeWhenNodesDie(t *testing.T) {
	t.Parallel()
	servers := startCluster(t, 3)
	whileWriting, stopWriting := context.WithCancel(t.Context())
	var writing, watching sync.WaitGroup
	written := 0
	writing.Go(func() {
		for k := 0; whileWriting.Err() == nil; k++ {
			status, _ := servers[k%3].call("POST", "/apply", fmt.Sprintf(`{"op":"set","key":"n","value":"%d"}`, written+1))
			if status == 200 {
				written++
			}
		}
	})
	w := &watcher{t: t}
	whileWatching, stopWatching := context.WithCancel(t.Context())
	watching.Go(func() {
		for k := 0; whileWatching.Err() == nil; k++ {
			w.follow(whileWatching, servers[k%3])
		}
	})
	for k := range *kills {
		time.Sleep(200 * time.Millisecond)
		servers[k%3].kill()
		time.Sleep(500 * time.Millisecond)
		servers[k%3].start()
		awaitVoters(servers)
	}
	stopWriting()
	writing.Wait()
	eventually(t, "the watcher has seen the last change", func() bool { return w.n.Load() >= int64(written) })
	stopWatching()
	watching.Wait()
	t.Logf("%d changes", written)
}

// follow watches one server until the connection ends. After the last marker, it may see changes
// again.
func (w *watcher) follow(ctx context.Context, s *server) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+s.address()+"/v1/kv?prefix=n&watch=true&since="+w.since, nil)
	assert.NoError(w.t, err)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		time.Sleep(10 * time.Millisecond)
		return
	}
	defer func() { _ = response.Body.Close() }()
	for in := bufio.NewScanner(response.Body); in.Scan(); {
		var line struct {
			Value, Since string
			Index        int
			Reset        bool
		}
		if json.Unmarshal(in.Bytes(), &line) != nil {
			return // cut off
		}
		assert.False(w.t, line.Reset, "%s lacks the changes after %s", s.name, w.since)
		if line.Since != "" {
			w.since = line.Since
		}
		if line.Value == "" || line.Index <= w.index {
			continue
		}
		w.index = line.Index
		n, err := strconv.ParseInt(line.Value, 10, 64)
		assert.NoError(w.t, err)
		if last := w.n.Swap(n); last != n && last > 0 { // equal after a write without an answer
			assert.Equal(w.t, last+1, n)
		}
	}
}
