package client

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"strconv"
	"time"

	"dbdb/kvstore/cluster"
)

const (
	pageKeys = 1000
	// watchPause is how long a watch waits before it asks again.
	watchPause = 250 * time.Millisecond
)

// record is a line of GET /v1/kv: a key, a deletion, a marker or a reset.
type record struct {
	Key     string
	Value   string
	Base64  []byte
	Index   uint64
	TTL     int
	Deleted bool
	Reset   bool

	Since string // only of a marker
	More  bool
}

// prefixQuery is the query for the keys that begin like the first word.
func (c *client) prefixQuery() url.Values {
	query := url.Values{}
	if len(c.words) > 0 {
		query.Set("prefix", c.words[0])
	}
	return query
}

// printer prints lines of GET /v1/kv as they are, or as a table.
type printer struct {
	table *table
	lines *bufio.Writer
}

func (c *client) printer() printer {
	if !c.keysOnly && (c.output == "text" || c.output == "" && isTerminal(c.Out)) {
		return printer{table: newTable(c.Out)}
	}
	return printer{lines: bufio.NewWriter(c.Out)}
}

func (p printer) add(line []byte, r record) {
	if p.table == nil {
		_, _ = p.lines.Write(line) // bufio.Writer returns the error again
		return
	}
	switch {
	case r.Reset:
		p.table.begin()
	case r.Key != "":
		p.table.addRecord(r)
	}
}

func (p printer) flush() error {
	if p.table == nil {
		return p.lines.Flush()
	}
	return p.table.flush()
}

// list prints keys page by page. So its reader may take its time, as less does.
func list(ctx context.Context, c *client) error {
	query, p, count := c.prefixQuery(), c.printer(), 0
	if c.keysOnly {
		query.Set("values", "false")
	}
	for more := true; more; {
		var err error
		more, err = c.page(ctx, query, pageKeys, func(line []byte, r record) {
			count++
			if c.keysOnly {
				line = []byte(r.Key + "\n")
			}
			p.add(line, r)
		})
		if err != nil {
			return err
		}
		if err := p.flush(); err != nil {
			return err
		}
	}
	if prefix := query.Get("prefix"); count == 0 && prefix != "" && p.table != nil { // often a pattern
		fmt.Fprintf(c.Err, "dbdb: no key begins with %q\n", prefix)
	}
	return nil
}

// page reads some keys, and changes the query so that it asks for the next ones.
func (c *client) page(ctx context.Context, query url.Values, keys int, use func(line []byte, r record)) (more bool, err error) {
	query.Set("limit", strconv.Itoa(keys))
	a, err := c.ask(ctx, "/v1/kv?"+query.Encode())
	if err != nil {
		return false, err
	}
	var last record
	for line := range bytes.Lines(a.Body) {
		last = record{}
		if err := json.Unmarshal(line, &last); err != nil {
			return false, c.notDbdb()
		}
		if last.Key != "" {
			query.Set("after", last.Key)
			use(line, last)
		}
	}
	if last.Since == "" {
		return false, c.notDbdb()
	}
	return last.More, nil
}

// watcher prints the keys, and then each change.
type watcher struct {
	*client
	printer
	query url.Values
	lost  bool  // the connection, and the user has read that
	news  bool  // since the last marker
	err   error // of the output
}

// watch goes on with the next node when a node ends the watch or falls silent.
func watch(ctx context.Context, c *client) error {
	w := &watcher{client: c, printer: c.printer(), query: c.prefixQuery(), news: true}
	w.query.Set("watch", "true")
	for {
		err := c.stream(ctx, "/v1/kv?"+w.query.Encode(), w.line)
		switch {
		case ctx.Err() != nil:
			return nil
		case w.err != nil:
			return w.err
		case !w.query.Has("since"):
			return cmp.Or(err, c.notDbdb()) // the command line may be wrong
		case !w.lost:
			w.lost = true
			err = cmp.Or(err, fmt.Errorf("%s closed the stream", c.target))
			fmt.Fprintf(c.Err, "dbdb: %v; the watch resumes when a node responds\n", err)
		}
		c.nextNode()
		cluster.Pause(ctx, watchPause)
	}
}

func (w *watcher) line(line []byte) error {
	var r record
	if err := json.Unmarshal(line, &r); err != nil {
		return w.notDbdb()
	}
	w.lost = false
	isMarker := r.Since != ""
	if isMarker {
		w.query.Set("since", r.Since)
	} else if r.Reset || !w.query.Has("since") {
		w.query.Set("since", "0-0") // the state is incomplete until the next marker, so a reconnect must start over
	}
	if !isMarker || w.news { // a marker without news only shows that the node still answers
		w.add(line, r)
	}
	if w.news = !isMarker; isMarker {
		w.err = w.flush()
	}
	return w.err
}
