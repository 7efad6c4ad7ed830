package client

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"time"
	"unicode/utf8"

	"dbdb/cmd/dbdb/cli"
	"dbdb/kvstore/cluster"

	"golang.org/x/sync/errgroup"
)

// exportKeys prints all keys, or replaces a file by them.
func exportKeys(ctx context.Context, c *client) error {
	if c.to == "" {
		return c.exportTo(ctx, c.Out)
	}
	return replaceFile(c.to, func(w io.Writer) error { return c.exportTo(ctx, w) })
}

// replaceFile puts a new file in the place of an old one when it is complete and on disk. A backup
// that fails must not cost the last good one.
func replaceFile(path string, write func(io.Writer) error) error {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	mode := fs.FileMode(0o600)
	if old, err := os.Stat(path); err == nil {
		if mode = old.Mode(); !mode.IsRegular() {
			return fmt.Errorf("%s is no ordinary file", path)
		}
	}
	dir := filepath.Dir(path)
	f, err := os.CreateTemp(dir, filepath.Base(path)+".*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) // after the Rename, there is none
	err = cmp.Or(write(f), f.Chmod(mode), f.Sync())
	if err = cmp.Or(err, f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	if d, err := os.Open(dir); err == nil {
		_ = d.Sync() // not every network file system can; if it is lost, the old file is there again
		d.Close()
	}
	return nil
}

// exportTo writes all keys as they are at one index, and a marker at the end.
func (c *client) exportTo(ctx context.Context, w io.Writer) error {
	out := bufio.NewWriterSize(w, 64<<10)
	count := c.counter("exported")
	if isTerminal(w) { // which shows the keys
		count.out = nil
	}
	complete := false
	query := c.prefixQuery()
	err := c.stream(ctx, "/v1/kv?"+query.Encode(), func(line []byte) error {
		complete = bytes.HasPrefix(line, []byte(`{"index":`))
		switch {
		case complete: // import --exact must not delete other keys
			prefix, _ := json.Marshal(query.Get("prefix")) // a text never fails
			line = fmt.Appendf(bytes.TrimSuffix(line, []byte("}\n")), ",\"prefix\":%s}\n", prefix)
		case bytes.Contains(line, []byte(`,"ttl":`)): // an older dbdb import would make it permanent; no text has this
			return nil
		default:
			count.add(1)
		}
		_, err := out.Write(line)
		return err
	})
	if err == nil && !complete {
		err = fmt.Errorf("the answer of %s broke off", c.target)
	}
	if err = cmp.Or(err, out.Flush()); err != nil {
		return fmt.Errorf("the export is incomplete: %w", err)
	}
	if prefix := query.Get("prefix"); prefix != "" && count.keys == 0 { // it may be the name of a file
		return cli.Exit(exitNotFound, "no key begins with %q; --to names a file", prefix)
	}
	count.end()
	return nil
}

const (
	// importBytes is how large a request becomes. Larger ones are hardly faster, and the log cannot
	// split them.
	importBytes = 100 << 10
	// importRequests is how many are under way.
	importRequests = 4
	// importKeys is after how many keys all requests must be answered, which bounds importer.keys.
	importKeys = 100_000
	// importPatience is how long the nodes may take to elect another leader.
	importPatience = 30 * time.Second
	importPause    = 250 * time.Millisecond
)

// importer stores keys with several requests at a time.
type importer struct {
	*client
	count    *counter
	requests *errgroup.Group
	failed   context.Context // ends when a request fails
	list     []byte          // the operations of the next request
	first    int             // its first line
	size     int             // how many keys it has
	keys     map[string]bool // since the last wait
	isExport bool            // lists that people write have no indexes
	all      map[string]bool // for --exact
}

// importLine is a line of an export, and the operation that it becomes. What is in the fields goes
// to the node as it is, which refuses what JSON leaves open.
type importLine struct {
	Op     string          `json:"op"`
	Key    json.RawMessage `json:"key,omitempty"`
	Value  json.RawMessage `json:"value,omitempty"`
	Base64 json.RawMessage `json:"base64,omitempty"`
	Index  json.RawMessage `json:"index,omitempty"`  // only of an export
	TTL    json.RawMessage `json:"ttl,omitempty"`    // such a key is not restored
	Since  string          `json:"since,omitempty"`  // only of a marker
	More   bool            `json:"more,omitempty"`   // it ends a page, not the export
	Prefix *string         `json:"prefix,omitempty"` // of all keys in the export; an old one does not say
}

// importAll stores the keys of an export, or of a list.
func importAll(ctx context.Context, c *client) error {
	if _, err := c.ask(ctx, "/healthz"); err != nil { // a wrong address must fail at once
		return err
	}
	i := &importer{client: c, count: c.counter("imported"), all: map[string]bool{}}
	i.begin(ctx)
	in, err := newValues(c.input(ctx, "lines of JSON"))
	if err != nil {
		return err
	}
	var last importLine
	for err == nil && i.failed.Err() == nil {
		var l importLine
		if err = in.next(&l); err == nil {
			last, err = l, i.line(ctx, in.line, l)
		}
	}
	if err == io.EOF {
		err = nil
	}
	i.send(in.line)
	if err = cmp.Or(i.requests.Wait(), err); err != nil {
		return fmt.Errorf("%w. Other lines may be stored already; import can be repeated", err)
	}
	i.count.end()
	switch complete := last.Since != "" && !last.More; {
	case in.line == 0:
		return errors.New("nothing was stored: the input is empty")
	case i.isExport && !complete:
		return errors.New("the backup is incomplete: it lacks the last line that dbdb export prints. What is there was stored")
	case i.exact && !complete:
		return errors.New("nothing was deleted: --exact needs the last line that dbdb export prints")
	case i.exact && last.Prefix == nil:
		return errors.New("nothing was deleted: the backup does not say whether it has all keys, as those of this dbdb export do")
	case i.exact:
		return c.deleteBut(ctx, url.Values{"prefix": {*last.Prefix}}, i.all)
	}
	return nil
}

func (i *importer) begin(ctx context.Context) {
	i.keys = map[string]bool{}
	i.requests, i.failed = errgroup.WithContext(ctx)
	i.requests.SetLimit(importRequests)
}

func errNoKey(line int) error { return fmt.Errorf(`line %d has no "key" with a "value"`, line) }

// line adds a line to the next request.
func (i *importer) line(ctx context.Context, n int, l importLine) error {
	var key string
	i.isExport = i.isExport || l.Index != nil
	if l.Since != "" || l.TTL != nil { // the owner of a ttl will have gone, and its key would never expire
		return nil
	}
	if json.Unmarshal(l.Key, &key) != nil || l.Value == nil && l.Base64 == nil {
		return errNoKey(n)
	}
	if !utf8.Valid(l.Key) || !utf8.Valid(l.Value) {
		return fmt.Errorf("line %d is not UTF-8: save the file as UTF-8", n)
	}
	l.Op, l.Index = "set", nil
	operation, _ := json.Marshal(l) // all of it was valid JSON
	if len(i.list)+len(operation) > importBytes {
		i.send(n - 1)
	}
	// Requests overtake each other, and the last line of a key counts.
	if i.keys[key] || len(i.keys) == importKeys {
		i.send(n - 1)
		if err := i.requests.Wait(); err != nil {
			return err
		}
		i.begin(ctx)
	}
	i.keys[key] = true
	if i.exact {
		i.all[key] = true
	}
	if len(i.list) == 0 {
		i.first = n
	}
	i.size++
	i.list = append(append(i.list, ','), operation...)
	return nil
}

// send sends the operations up to a line.
func (i *importer) send(last int) {
	if len(i.list) == 0 {
		return
	}
	first, size, list, ctx := i.first, i.size, i.list, i.failed
	i.size, i.list = 0, nil
	c := *i.client // requests may ask different nodes
	i.requests.Go(func() error {
		list[0] = '['
		if err := c.applyAgain(ctx, append(list, ']')); err != nil {
			return fmt.Errorf("lines %d to %d: %w", first, last, err)
		}
		i.count.add(size)
		return nil
	})
}

// applyAgain sends operations until a node has carried them out, as it does no harm to set keys
// twice. It gives up when they are refused, or after importPatience.
func (c *client) applyAgain(ctx context.Context, list []byte) error {
	for begin := time.Now(); ; c.nextNode() {
		a, err := c.apply(ctx, list)
		if err == nil || a.Refuses() || time.Since(begin) > importPatience || !cluster.Pause(ctx, importPause) {
			return err
		}
	}
}

// counter shows on a terminal how many keys are done.
type counter struct {
	out   io.Writer // nil without a terminal
	done  string
	mu    sync.Mutex
	keys  int
	shown time.Time
}

func (c *client) counter(done string) *counter {
	count := &counter{done: done}
	if isTerminal(c.Err) {
		count.out = c.Err
	}
	return count
}

func (c *counter) add(keys int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.keys += keys
	if c.out != nil && time.Since(c.shown) > 100*time.Millisecond {
		c.shown = time.Now()
		fmt.Fprintf(c.out, "\r%d keys", c.keys)
	}
}

func (c *counter) end() {
	if c.out != nil {
		fmt.Fprintf(c.out, "\r%d keys %s\n", c.keys, c.done)
	}
}
