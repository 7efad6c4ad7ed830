package e2e

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	// idleConnections is the most that any node keeps open. A node with a lower limit closes the oldest.
	idleConnections = 4096
	// stalledWatches and stalledRequests are how many clients of each node read slowly, or never.
	stalledWatches, stalledRequests = 32, 32
	// readPatience is how long a prompt reader waits for a whole response.
	readPatience = 30 * time.Second
)

// errRefused is a 429 or 503. The API allows these responses under load, so the soak only counts them.
var errRefused = errors.New("refused")

// soakLine is a line of a scan or a watch.
type soakLine struct {
	Key, Value, Since    string
	Base64               []byte
	Index                uint64
	Deleted, Reset, More bool
}

func readSoakLine(in *bufio.Reader) (line soakLine, err error) {
	text, err := in.ReadBytes('\n')
	if err != nil {
		return line, fmt.Errorf("the response was cut off: %w", err)
	}
	err = json.Unmarshal(text, &line)
	line.Value += string(line.Base64)
	if err == nil && !isIntact(line.Value) {
		err = fmt.Errorf("the value of %s is damaged", line.Key)
	}
	return line, err
}

func (s *soak) openIdleConnections(node *server) {
	for range idleConnections {
		conn, err := s.dial(s.running, node.address())
		require.NoError(s.t, err)
		context.AfterFunc(s.running, func() { _ = conn.Close() })
		_ = conn.SetDeadline(time.Now().Add(readPatience))
		// A browser's request takes the path with the larger buffers.
		_, err = io.WriteString(conn, "GET /healthz HTTP/1.1\r\nHost: localhost\r\nUser-Agent: Mozilla\r\n\r\n")
		require.NoError(s.t, err)
		_, err = conn.Read(make([]byte, 512))
		require.NoError(s.t, err)
	}
}

// startReaders fills each node's limit of watches, and starts its other readers. Most prompt watchers follow
// one key, because the clients share the machine's CPU with the nodes.
func (s *soak) startReaders(writers []*soakWriter) (watchers []*soakWatcher) {
	for n, node := range s.servers {
		watchers = append(watchers, s.watch(node, "prefix", writers[n].prefix), s.watch(node, "prefix", ""))
		for k := range s.watchLimit(node) - stalledWatches - 2 {
			watchers = append(watchers, s.watch(node, "key", writers[k%len(writers)].hotKey()))
		}
	}
	for _, node := range s.servers {
		for k := range stalledWatches {
			path := "/v1/kv?watch=true&prefix=" + writers[k%len(writers)].prefix
			s.repeat(func(r *rand.Rand) error { return s.stall(r, node, path) })
		}
		paths := []string{"/v1/kv?prefix=", "/v1/kv?limit=10000&prefix=" + windowPrefix, "/v1/kv/" + largeKey, "/get?key=" + largeKey}
		for range stalledRequests {
			s.repeat(func(r *rand.Rand) error { return s.stall(r, node, paths[r.IntN(len(paths))]) })
		}
		s.repeat(func(r *rand.Rand) error { return s.readPromptly(r, node, writers[r.IntN(len(writers))]) })
	}
	return watchers
}

// stall sends a request, reads its response slowly or not at all, and hangs up after a while. The node may
// refuse such a client, or cut it off.
func (s *soak) stall(r *rand.Rand, node *server, path string) error {
	s.pause(time.Duration(r.IntN(5000)) * time.Millisecond)
	seconds, bytesPerSecond := 1+r.IntN(40), r.IntN(2)*r.IntN(200<<10)
	conn, err := s.dial(s.t.Context(), node.address())
	if err != nil {
		return err
	}
	defer conn.Close()
	s.count("slow readers")
	_, err = fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n", path)
	for ; err == nil && seconds > 0 && s.running.Err() == nil; seconds-- {
		_ = conn.SetReadDeadline(time.Now().Add(time.Second))
		_, _ = io.CopyN(io.Discard, conn, int64(bytesPerSecond))
		s.pause(time.Second)
	}
	return nil
}

// open returns the body of a successful response.
func (s *soak) open(ctx context.Context, node *server, path string) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, "GET", "http://"+node.address()+path, nil)
	if err != nil {
		return nil, err
	}
	response, err := s.http.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode == http.StatusOK {
		return response.Body, nil
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	if response.StatusCode == http.StatusTooManyRequests || response.StatusCode == http.StatusServiceUnavailable {
		return nil, fmt.Errorf("%w: %s", errRefused, text)
	}
	return nil, fmt.Errorf("status %d: %s", response.StatusCode, text)
}

// readPromptly reads the large value, or scans a writer's keys, and checks that the result is complete.
func (s *soak) readPromptly(r *rand.Rand, node *server, w *soakWriter) error {
	s.pause(500 * time.Millisecond)
	ctx, cancel := context.WithTimeout(s.t.Context(), readPatience)
	defer cancel()
	var what string
	var err error
	switch r.IntN(3) {
	case 0:
		what, err = "large values read", s.readLargeValue(ctx, node)
	case 1:
		what, err = "paginated scans", s.scan(ctx, node, w, fmt.Sprint("&limit=", 1000+r.IntN(9001)))
	default:
		what, err = "unpaginated scans", s.scan(ctx, node, w, "")
	}
	if errors.Is(err, errRefused) {
		what += ", refused"
	} else if err != nil {
		return fmt.Errorf("%s on %s: %w", what, node.name, err)
	}
	s.count(what)
	return nil
}

func (s *soak) readLargeValue(ctx context.Context, node *server) error {
	body, err := s.open(ctx, node, "/v1/kv/"+largeKey)
	if err != nil {
		return err
	}
	defer body.Close()
	value, err := io.ReadAll(body)
	if err == nil && (len(value) != largestValue || !isIntact(string(value))) {
		err = fmt.Errorf("the value is damaged, and has %d bytes", len(value))
	}
	return err
}

// scan reads all keys of a writer. They change meanwhile, but the hot key always exists, and any one state
// has either none of the tiny keys or a whole window.
func (s *soak) scan(ctx context.Context, node *server, w *soakWriter, limit string) error {
	last, hasHotKey, tinyKeys := "", false, 0
	readPage := func() (more bool, err error) {
		body, err := s.open(ctx, node, "/v1/kv?prefix="+w.prefix+"&after="+url.QueryEscape(last)+limit)
		if err != nil {
			return false, err
		}
		defer body.Close()
		for in := bufio.NewReader(body); ; {
			line, err := readSoakLine(in)
			if err != nil || line.Since != "" {
				return line.More, err
			}
			if line.Key <= last {
				return false, fmt.Errorf("%s follows %s", line.Key, last)
			}
			last = line.Key
			hasHotKey = hasHotKey || line.Key == w.hotKey()
			if strings.HasPrefix(line.Key, windowPrefix) {
				tinyKeys++
			}
		}
	}
	more, err := readPage()
	for more && err == nil {
		more, err = readPage()
	}
	hasWindow := limit == "" && strings.HasPrefix(windowPrefix, w.prefix)
	if err == nil && (!hasHotKey || hasWindow && tinyKeys != windowKeys) {
		err = fmt.Errorf("keys of %s are missing", w.prefix)
	}
	return err
}

// soakWatcher reads a watch promptly, and keeps a cache. It never reconnects: its watch must not end.
type soakWatcher struct {
	soak *soak
	name string
	keys string // a prefix, or a hot key
	done chan struct{}

	cache   map[string]string // the checksum of each value
	changes map[uint64]int    // how many it received for each index
	// followed has the ranges of indexes in which it must have received every change. Each reset begins one.
	followed []indexRange
}

type indexRange struct{ after, until uint64 }

// watch starts a prompt watcher. The parameter is "key" or "prefix".
func (s *soak) watch(node *server, parameter, keys string) *soakWatcher {
	w := &soakWatcher{
		soak: s, name: fmt.Sprintf("the watch of %s %q on %s", parameter, keys, node.name), keys: keys,
		done: make(chan struct{}), cache: map[string]string{}, changes: map[uint64]int{},
	}
	body, err := s.open(s.t.Context(), node, "/v1/kv?watch=true&since=0-0&"+parameter+"="+keys)
	require.NoError(s.t, err, w.name)
	s.count("prompt watchers")
	s.t.Cleanup(func() { <-w.done })
	go func() {
		defer close(w.done)
		defer body.Close()
		err := w.follow(bufio.NewReader(body))
		if err != nil {
			s.fail(fmt.Errorf("%s: %w", w.name, err))
		}
	}()
	return w
}

// follow reads until the marker after the last write.
func (w *soakWatcher) follow(in *bufio.Reader) error {
	isReset, isLast := false, false
	for {
		line, err := readSoakLine(in)
		switch {
		case err != nil:
			return err
		case line.Reset:
			isReset = true
			clear(w.cache)
			if len(w.followed) > 0 {
				w.soak.count("resets of prompt watchers")
			}
		case line.Since != "":
			if isReset {
				w.followed = append(w.followed, indexRange{after: line.Index})
			}
			if len(w.followed) == 0 {
				return errors.New("it began without a reset")
			}
			w.followed[len(w.followed)-1].until = line.Index
			isReset = false
			if isLast {
				return nil
			}
		case line.Deleted:
			delete(w.cache, line.Key)
			w.changes[line.Index]++
		default:
			w.cache[line.Key] = checksum(line.Value)
			isLast = isLast || line.Value == lastValue
			if !isReset {
				w.changes[line.Index]++
			}
		}
	}
}

// check waits for the watcher to finish. It must have seen each acknowledged change once, unless a reset
// covered that change, and its cache must equal the store.
func (w *soakWatcher) check(writers []*soakWriter, store map[string]string) {
	t := w.soak.t
	select {
	case <-w.done:
	case <-time.After(readPatience):
		t.Fatalf("%s did not get the last write", w.name)
	}
	require.False(t, t.Failed())
	for _, writer := range writers {
		for _, write := range writer.history {
			isWatched := strings.HasPrefix(writer.prefix, w.keys) || write.isHot && w.keys == writer.hotKey()
			if isWatched && w.hasFollowed(write.index) && w.changes[write.index] != write.changes {
				t.Fatalf("%s got %d of the %d changes at index %d", w.name, w.changes[write.index], write.changes, write.index)
			}
		}
	}
	watched := 0
	for key, value := range store {
		if strings.HasPrefix(key, w.keys) {
			watched++
			require.True(t, w.cache[key] == checksum(value), "%s lacks the last value of %s", w.name, key)
		}
	}
	require.Equal(t, watched, len(w.cache), "the number of keys in %s", w.name)
}

func (w *soakWatcher) hasFollowed(index uint64) bool {
	for _, r := range w.followed {
		if r.after < index && index <= r.until {
			return true
		}
	}
	return false
}
