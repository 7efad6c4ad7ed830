package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"unicode/utf8"

	"dbdb/cmd/dbdb/cli"
	dbdb "dbdb/httpapi/client"
	"dbdb/kvstore"
	"dbdb/kvstore/cluster"
)

// get prints the bytes of a value.
func get(ctx context.Context, c *client) error {
	e, err := c.db.Get(ctx, c.words[0])
	if err != nil && !errors.Is(err, dbdb.ErrNotFound) {
		return c.explain(err)
	}
	var printErr error
	switch {
	case c.output == "json": // a missing key has index 0, which --if takes
		e.Key = c.words[0]
		r := newRecord(dbdb.Event{Entry: e})
		r.Data = r.Value
		_, printErr = c.Out.Write(cluster.JSON(r))
	case err == nil:
		if isTerminal(c.Out) && !strings.HasSuffix(e.Value, "\n") {
			e.Value += "\n"
		}
		_, printErr = io.WriteString(c.Out, e.Value)
	}
	if err != nil {
		return cli.Exit(exitNotFound, "%w", err)
	}
	return printErr
}

// set sets a key to the second word, or else to what standard input has. It prints nothing when
// it is done.
func set(ctx context.Context, c *client) error {
	if len(c.words) > 1 {
		if c.words[1] == "-" && isPipeOrFile(c.In) {
			fmt.Fprintln(c.Err, `dbdb: the value is a literal "-"; to store standard input, omit the value`)
		}
		return c.write(ctx, dbdb.Set(c.words[0], c.words[1]))
	}
	if why := notAValue(c.In); why != "" { // a script, whose variable for the value is not set
		return cli.Misuse(`to store an empty value: dbdb set <key> ""`, "the value is missing, and standard input %s", why)
	}
	// One byte more than allowed, and the node refuses it.
	value, err := io.ReadAll(io.LimitReader(c.input(ctx, "the value"), kvstore.MaxValueBytes+1))
	if err != nil {
		return fmt.Errorf("cannot read the value: %w", err)
	}
	return c.write(ctx, dbdb.Set(c.words[0], string(value)))
}

// del deletes a key, or all that begin with it. That there is none is no error.
func del(ctx context.Context, c *client) error {
	switch {
	case !c.isPrefix:
		return c.write(ctx, dbdb.Delete(c.words[0]))
	case c.index != nil:
		return cli.Misuse("usage: dbdb del --prefix <key>", "--if and --prefix cannot be used together")
	}
	return c.deleteExcept(ctx, c.prefix(), nil)
}

// deleteKeys is how many keys one transaction deletes, which may have 1 MiB.
const deleteKeys = 500

// deletion is an operation of POST /apply.
type deletion struct {
	Op  string `json:"op"`
	Key string `json:"key"`
}

// deleteExcept deletes the keys with a prefix that are not in kept. Unless kept is nil, it also spares keys with a
// TTL, which no backup has.
func (c *client) deleteExcept(ctx context.Context, prefix string, kept map[string]bool) error {
	count := c.counter("deleted")
	mayDelete := sync.OnceValue(func() error { return c.checkWritable(ctx, prefix) })
	err := c.eachPage(ctx, dbdb.PageOptions{Prefix: prefix, Limit: deleteKeys, KeysOnly: true}, func(page []dbdb.Entry) error {
		var ops []deletion
		for _, e := range page {
			if kept == nil || (!kept[e.Key] && e.TTL == 0) {
				ops = append(ops, deletion{Op: "del", Key: e.Key})
			}
		}
		if len(ops) == 0 {
			return nil
		}
		if err := mayDelete(); err != nil {
			return err
		}
		if _, err := c.do(ctx, http.MethodPost, "/apply", cluster.JSON(ops)); err != nil {
			return err
		}
		count.add(len(ops))
		return nil
	})
	if err == nil {
		count.end()
	}
	return err
}

// checkWritable fails if the token may not write the whole prefix, so that a deletion is not denied halfway.
// A lock queue needs the same permission, and a poll without a waiter has no effect.
func (c *client) checkWritable(ctx context.Context, prefix string) error {
	_, err := c.db.Do(ctx, dbdb.Request{Method: http.MethodPost, Path: "/v1/queue?key=" + url.QueryEscape(prefix), Idempotent: true})
	if err == nil || (errors.Is(err, dbdb.ErrRejected) && !isDenied(err)) { // as invalid, or by a node without queues
		return nil
	}
	return fmt.Errorf("nothing was deleted: checking the token's permissions: %w", err)
}

// write applies an operation with the command's --if and --ttl.
func (c *client) write(ctx context.Context, o dbdb.Op) error {
	if !utf8.ValidString(c.words[0]) {
		return cli.Misuse(cli.HelpHint, "the key is not valid UTF-8")
	}
	if c.index != nil {
		o = o.If(*c.index)
	}
	r, err := c.db.Txn(ctx, o.WithTTL(c.ttl))
	if err != nil {
		return c.explain(err)
	}
	return c.print(fmt.Appendf(nil, "{\"index\":%d,\"term\":%d}\n", r.Index, r.Term), func(io.Writer) {})
}

// input is standard input. It ends with an error when ctx ends, as a read from a terminal would
// go on.
func (c *client) input(ctx context.Context, what string) io.Reader {
	if isTerminal(c.In) {
		fmt.Fprintf(c.Err, "dbdb: reading %s from the terminal; finish with Ctrl-D on an empty line\n", what)
	}
	r, w := io.Pipe()
	context.AfterFunc(ctx, func() { w.CloseWithError(errors.New("interrupted")) })
	go func() {
		_, err := io.Copy(w, c.In)
		w.CloseWithError(err)
	}()
	return r
}
