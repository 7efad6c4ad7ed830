package e2e

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	dbdb "dbdb/httpapi/client"

	"github.com/stretchr/testify/require"
)

const (
	largestValue = 1 << 20
	// largeKey always has a value of the largest size.
	largeKey = "t/large"
	// windowKeys is how many tiny keys the largest transaction creates. It deletes as many, and each of its
	// operations counts 16 bytes and a key of 10.
	windowKeys   = (1 << 20) / (2 * (16 + 10))
	windowPrefix = "t/w"
	// expiringKeys follows a writer's prefix in the keys whose TTL ends during the test.
	expiringKeys = "expiring/"
	// lastValue is what the last write gives every hot key. It is as long as their other values.
	lastValue = "the end"

	checksumBytes = 8
)

// randomValue returns plain text, text that JSON must escape, or binary data. If there is room, it begins
// with a checksum of the rest, so that readers can check it without knowing its writer.
func randomValue(r *rand.Rand, size int) string {
	if size < checksumBytes {
		return strings.Repeat("v", size)
	}
	patterns := []string{"plain text ", "plain text ", "a \"line\"\\\x01\n", "\xff\x00binary"}
	pattern := fmt.Sprint(patterns[r.IntN(len(patterns))], r.IntN(1000))
	rest := strings.Repeat(pattern, size/len(pattern)+1)[:size-checksumBytes]
	return checksum(rest) + rest
}

func checksum(text string) string { return fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(text))) }

func isIntact(value string) bool {
	return len(value) < checksumBytes || value[:checksumBytes] == checksum(value[checksumBytes:])
}

func randomSize(r *rand.Rand) int {
	switch percent := r.IntN(100); {
	case percent < 50:
		return r.IntN(100)
	case percent < 75:
		return r.IntN(16 << 10)
	case percent < 94:
		return r.IntN(256 << 10)
	case percent < 98:
		return r.IntN(largestValue)
	}
	return largestValue
}

// soakWriter is the only client that changes the keys with its prefix, so it knows what they must be.
type soakWriter struct {
	soak   *soak
	prefix string
	// step makes one write, and returns how long to pause after it.
	step func(r *rand.Rand) (time.Duration, error)

	created int               // how many keys it has named
	keys    []string          // those that it may overwrite or delete, oldest first
	values  map[string]string // as acknowledged, without the expiring keys
	history []soakWrite
	full    bool // the quota rejected its last write
}

// soakWrite is an acknowledged write.
type soakWrite struct {
	index   uint64
	changes int
	isHot   bool // it changed only the hot key
}

// soakChange sets or deletes a key.
type soakChange struct {
	key, value string
	deleted    bool
	ttl        time.Duration
}

// hotKey is the key that exact watches follow.
func (w *soakWriter) hotKey() string { return w.prefix + "hot" }

// fillStore creates the writers, and lets them write without pauses until the store reaches its quota.
func (s *soak) fillStore() []*soakWriter {
	r := s.newRand()
	add := func(prefix string) *soakWriter {
		w := &soakWriter{soak: s, prefix: prefix, values: map[string]string{}}
		require.NoError(s.t, w.write(soakChange{key: w.hotKey(), value: "initial"}))
		return w
	}
	bulk := add("t/")
	bulk.step = bulk.moveWindow
	require.NoError(s.t, bulk.write(soakChange{key: largeKey, value: randomValue(r, largestValue)}))
	_, err := bulk.moveWindow(r)
	require.NoError(s.t, err)

	ascending, descending, random := add("a/"), add("d/"), add("r/")
	ascending.step = ascending.mixed(func(_ *rand.Rand, n int) string { return fmt.Sprintf("%09d", n) })
	descending.step = descending.mixed(func(_ *rand.Rand, n int) string { return fmt.Sprintf("%09d", 999_999_999-n) })
	random.step = random.mixed(func(r *rand.Rand, n int) string {
		return fmt.Sprintf("%09d/%0*d", r.IntN(1e9), r.IntN(1013), n) // up to the longest key
	})
	writers := []*soakWriter{ascending, descending, random, bulk}
	for k := 0; !ascending.full; k++ {
		require.Less(s.t, k, 10_000, "the quota rejects no write")
		_, err := writers[k%3].step(r)
		require.NoError(s.t, err)
	}
	return writers
}

func (w *soakWriter) writePaced(r *rand.Rand) error {
	pause, err := w.step(r)
	w.soak.pause(pause)
	return err
}

// write applies a transaction, unless the quota rejects it.
func (w *soakWriter) write(changes ...soakChange) error {
	var ops []dbdb.Op
	for _, c := range changes {
		if c.deleted {
			ops = append(ops, dbdb.Delete(c.key))
		} else {
			ops = append(ops, dbdb.Set(c.key, c.value).WithTTL(c.ttl))
		}
	}
	result, err := w.soak.db.Txn(w.soak.t.Context(), ops...)
	rejection, _ := errors.AsType[*dbdb.Error](err)
	w.full = errors.Is(err, dbdb.ErrRejected) && rejection.Code == "quota_exceeded"
	if w.full {
		w.soak.count("writes over the quota")
		return nil
	}
	if err != nil {
		return fmt.Errorf("writing to %s: %w", w.prefix, err)
	}
	w.soak.count("writes")
	w.history = append(w.history, soakWrite{result.Index, len(changes), changes[0].key == w.hotKey()})
	for _, c := range changes {
		if c.deleted {
			delete(w.values, c.key)
		} else if !strings.HasPrefix(c.key, w.prefix+expiringKeys) {
			w.values[c.key] = c.value
		}
	}
	return nil
}

// mixed returns a step that mostly creates keys, and makes room when the quota rejects one. The store
// therefore stays near its quota. The nth key gets its name from the given function.
func (w *soakWriter) mixed(name func(r *rand.Rand, n int) string) func(*rand.Rand) (time.Duration, error) {
	return func(r *rand.Rand) (time.Duration, error) {
		const pause, pausePerByte = 15 * time.Millisecond, time.Microsecond
		if w.full && len(w.keys) > 0 {
			return pause, w.makeRoom(r)
		}
		w.created++
		c := soakChange{key: w.prefix + name(r, w.created), value: randomValue(r, randomSize(r))}
		isKept := false
		switch percent := r.IntN(100); {
		case percent < 10:
			c = soakChange{key: w.hotKey(), value: fmt.Sprintf("%07d", w.created%1e7)}
		case percent < 20:
			c.key = fmt.Sprint(w.prefix, expiringKeys, w.created)
			c.ttl = time.Second
		case percent < 30 && len(w.keys) > 0:
			c.key = w.keys[r.IntN(len(w.keys))]
		case percent < 40:
			c.ttl, isKept = 24*time.Hour, true
		default:
			isKept = true
		}
		err := w.write(c)
		if isKept && !w.full {
			w.keys = append(w.keys, c.key)
		}
		return pause + time.Duration(len(c.value))*pausePerByte, err
	}
}

// makeRoom overwrites the oldest large values with small ones, as a job table does, or deletes some keys.
func (w *soakWriter) makeRoom(r *rand.Rand) error {
	const count = 16
	var changes []soakChange
	for _, key := range w.keys {
		if len(w.values[key]) > 1000 && len(changes) < count {
			changes = append(changes, soakChange{key: key, value: "done"})
		}
	}
	if len(changes) > 0 && r.IntN(3) > 0 {
		// A key that loses its TTL needs room in the quota, so this write may be rejected too.
		return w.write(changes...)
	}
	from := r.IntN(len(w.keys))
	to := min(from+3*count, len(w.keys))
	changes = nil
	for _, key := range w.keys[from:to] {
		changes = append(changes, soakChange{key: key, deleted: true})
	}
	w.keys = slices.Delete(w.keys, from, to)
	return w.write(changes...)
}

// moveWindow replaces all tiny keys with new ones, in a transaction of the largest size.
func (w *soakWriter) moveWindow(*rand.Rand) (time.Duration, error) {
	var changes []soakChange
	for _, key := range w.keys {
		changes = append(changes, soakChange{key: key, deleted: true})
	}
	var keys []string
	for range windowKeys {
		w.created++
		key := fmt.Sprintf("%s%07d", windowPrefix, w.created%1e7)
		keys = append(keys, key)
		changes = append(changes, soakChange{key: key})
	}
	err := w.write(changes...)
	if !w.full {
		w.keys = keys
		w.soak.count("largest transactions")
	}
	return 4 * time.Second, err
}

// burst sends one node, or all at once, more large writes than a node admits. Their preconditions fail, so
// they pass through the log, but give the watchers nothing to read.
func (s *soak) burst(r *rand.Rand) error {
	s.pause(4*time.Second + time.Duration(r.IntN(4000))*time.Millisecond)
	if s.running.Err() != nil {
		return nil
	}
	nodes := s.servers
	body := fmt.Sprintf(`{"op":"set","key":%q,"if":0,"value":%q}`, largeKey, strings.Repeat("x", largestValue))
	if r.IntN(2) == 0 {
		nodes = []*server{s.servers[r.IntN(len(s.servers))]}
		var list strings.Builder
		for k := range 2*windowKeys - 1 {
			fmt.Fprintf(&list, `{"op":"del","key":"none/%05d"},`, k)
		}
		body = fmt.Sprintf(`[%s{"op":"check","key":%q,"if":0}]`, &list, largeKey)
	}
	var requests sync.WaitGroup
	for _, node := range slices.Repeat(nodes, 17<<20/len(body)+1) {
		requests.Go(func() {
			response, err := s.http.Post("http://"+node.address()+"/apply", "application/json", strings.NewReader(body))
			if err != nil {
				return // A node that refuses a body closes its connection, perhaps before the response is read.
			}
			defer response.Body.Close()
			_, _ = io.Copy(io.Discard, response.Body)
			s.count(fmt.Sprint("writes in bursts with status ", response.StatusCode))
			if response.StatusCode == http.StatusOK {
				s.fail(errors.New("a write succeeded although its precondition failed"))
			}
		})
	}
	requests.Wait()
	return nil
}
