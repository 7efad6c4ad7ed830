package client

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"dbdb/cmd/dbdb/cli"
	dbdb "dbdb/httpapi/client"
	"dbdb/kvstore/cluster"

	"golang.org/x/sync/errgroup"
)

const pageKeys = 1000

// record is an entry or a deletion, in the JSON of GET /v1/kv.
type record struct {
	Key     string  `json:"key"`
	Value   *string `json:"value,omitempty"`
	Base64  []byte  `json:"base64,omitempty"`
	Deleted bool    `json:"deleted,omitempty"`
	Index   uint64  `json:"index"`
	TTL     int     `json:"ttl,omitempty"`
	Data    *string `json:"data,omitempty"` // only for get: the value again, as GET /get names it
}

func newRecord(e dbdb.Event) record {
	r := record{Key: e.Key, Deleted: e.Deleted, Index: e.Index, TTL: int(e.TTL / time.Second)}
	if !utf8.ValidString(e.Value) { // JSON would alter it
		r.Base64 = []byte(e.Value)
	} else if !e.Deleted {
		r.Value = &e.Value
	}
	return r
}

// prefix is the command's optional argument.
func (c *client) prefix() string {
	if len(c.words) == 0 {
		return ""
	}
	return c.words[0]
}

// printer prints a table or JSON lines. Errors are reported by flush.
type printer struct {
	table *table
	lines *bufio.Writer
}

func (c *client) printer() printer {
	wantsText := c.output == "text" || (c.output == "" && isTerminal(c.Out))
	if wantsText && !c.keysOnly {
		return printer{table: newTable(c.Out)}
	}
	return printer{lines: bufio.NewWriter(c.Out)}
}

func (p printer) event(e dbdb.Event) {
	if p.table != nil {
		p.table.addEvent(e)
	} else {
		_, _ = p.lines.Write(cluster.JSON(newRecord(e)))
	}
}

func (p printer) batch(b dbdb.Batch) {
	if b.Reset && p.table != nil {
		p.table.begin()
	} else if b.Reset {
		fmt.Fprintln(p.lines, `{"reset":true}`)
	}
	for _, e := range b.Events {
		p.event(e)
	}
	if p.table == nil {
		fmt.Fprintf(p.lines, `{"index":%d,"since":%q}`+"\n", b.Index, b.Since)
	}
}

func (p printer) flush() error {
	if p.table == nil {
		return p.lines.Flush()
	}
	return p.table.flush()
}

// list prints keys page by page, so that its reader may take its time, as less does.
func list(ctx context.Context, c *client) error {
	p := c.printer()
	return c.eachPage(ctx, dbdb.PageOptions{Prefix: c.prefix(), Limit: pageKeys, KeysOnly: c.keysOnly}, func(page []dbdb.Entry) error {
		for _, e := range page {
			if c.keysOnly {
				fmt.Fprintln(p.lines, e.Key)
			} else {
				p.event(dbdb.Event{Entry: e})
			}
		}
		err := p.flush()
		if len(page) == 0 && c.prefix() != "" && p.table != nil { // often a pattern
			fmt.Fprintf(c.Err, "dbdb: no key begins with %q\n", c.prefix())
		}
		return err
	})
}

// watch prints changes until it is interrupted, or until nobody reads them.
func watch(ctx context.Context, c *client) error {
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return c.printChanges(ctx) })
	group.Go(func() error { return awaitBrokenPipe(ctx, c.Out) })
	return group.Wait()
}

// printChanges prints the keys, and then each change. Once it has begun, it outlasts any outage, but not
// the loss of its permission.
func (c *client) printChanges(ctx context.Context) error {
	p, begun, warned := c.printer(), false, false
	follow := c.db.Watch
	if c.exact && c.prefix() == "" {
		return cli.Misuse(cli.HelpHint, "--exact needs a key")
	} else if c.exact {
		follow = c.db.WatchKey
	}
	for b, err := range follow(ctx, c.prefix()) {
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil && !begun, isDenied(err): // waiting would not help
			return c.explain(err)
		case errors.Is(err, dbdb.ErrRejected) && !warned: // the token file may get a new token
			fmt.Fprintf(c.Err, "dbdb: %v; the watch resumes when a node accepts it\n", c.explain(err))
		case err != nil && !warned:
			fmt.Fprintf(c.Err, "dbdb: %v; the watch resumes when a node responds\n", c.explain(err))
		case b.Reset || len(b.Events) > 0: // not a mere keep-alive
			b.Reset = b.Reset && begun // at first, the reader has nothing to discard
			p.batch(b)
			if err := p.flush(); err != nil {
				return err
			}
		}
		begun, warned = true, err != nil
	}
	return nil
}
