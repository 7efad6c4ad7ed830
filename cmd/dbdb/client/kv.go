package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"unicode/utf8"

	"dbdb/cmd/dbdb/cli"
	"dbdb/cmd/dbdb/internal/transport"
	"dbdb/kvstore"
	"dbdb/kvstore/cluster"
)

// find returns what the cluster has for the first word; without a key, the index is 0. The key travels in the
// query: Apache refuses a path with %2F, and other proxies change it. Of all keys that begin with a key, it is
// the first.
func (c *client) find(ctx context.Context) (found record, value []byte, err error) {
	_, err = c.page(ctx, c.prefixQuery(), 1, func(_ []byte, r record) {
		if r.Key == c.words[0] {
			found = r
		}
	})
	if found.Base64 != nil {
		return found, found.Base64, err
	}
	return found, []byte(found.Value), err
}

// get prints the bytes of a value.
func get(ctx context.Context, c *client) error {
	switch key := c.words[0]; { // a list takes any prefix, and would say that there is no such key
	case !utf8.ValidString(key):
		return errors.New("the key is not valid UTF-8")
	case len(key) > kvstore.MaxKeyBytes:
		return fmt.Errorf("the key is larger than %d bytes", kvstore.MaxKeyBytes)
	}
	found, value, err := c.find(ctx)
	if err != nil {
		return err
	}
	switch {
	case c.output == "json":
		err = c.printValue(value, found.Index, found.TTL)
	case found.Index > 0:
		if isTerminal(c.Out) && !bytes.HasSuffix(value, []byte("\n")) {
			value = append(value, '\n')
		}
		_, err = c.Out.Write(value)
	}
	if found.Index == 0 {
		return cli.Exit(exitNotFound, "key %q not found", c.words[0])
	}
	return err
}

// printValue prints a key as list does. A key that does not exist has index 0, which --if takes.
func (c *client) printValue(value []byte, index uint64, ttl int) error {
	reply := struct {
		Key    string  `json:"key"`
		Value  *string `json:"value,omitempty"`
		Base64 []byte  `json:"base64,omitempty"`
		Index  uint64  `json:"index"`
		TTL    int     `json:"ttl,omitempty"`
		Data   *string `json:"data,omitempty"` // the text again, as GET /get names it
	}{Key: c.words[0], Index: index, TTL: ttl}
	reply.Value, reply.Base64 = textOrBytes(value)
	reply.Data = reply.Value
	_, err := c.Out.Write(cluster.JSON(reply))
	return err
}

// textOrBytes returns a value as text, or as bytes if it is not UTF-8, which JSON would change.
func textOrBytes(value []byte) (*string, []byte) {
	if !utf8.Valid(value) {
		return nil, value
	}
	return new(string(value)), nil
}

// operation is what POST /apply takes.
type operation struct {
	Op     string      `json:"op"`
	Key    string      `json:"key"`
	Value  *string     `json:"value,omitempty"`
	Base64 []byte      `json:"base64,omitempty"`
	If     json.Number `json:"if,omitempty"`
	TTL    int         `json:"ttl,omitempty"`
}

// set sets a key to the second word, or else to what standard input has. It prints nothing when
// it is done.
func set(ctx context.Context, c *client) error {
	o := operation{Op: "set"}
	if len(c.words) > 1 {
		o.Value, o.Base64 = textOrBytes([]byte(c.words[1]))
		return c.write(ctx, o)
	}
	if why := notAValue(c.In); why != "" { // a script, whose variable for the value is not set
		return cli.Misuse(`to store an empty value: dbdb set <key> ""`, "the value is missing, and standard input %s", why)
	}
	// One byte more than allowed, and the node refuses it.
	value, err := io.ReadAll(io.LimitReader(c.input(ctx, "the value"), kvstore.MaxValueBytes+1))
	if err != nil {
		return fmt.Errorf("cannot read the value: %w", err)
	}
	o.Value, o.Base64 = textOrBytes(value)
	return c.write(ctx, o)
}

// del deletes a key, or all that begin with it. That there is none is no error.
func del(ctx context.Context, c *client) error {
	switch {
	case !c.isPrefix:
		return c.write(ctx, operation{Op: "del"})
	case c.index != "":
		return cli.Misuse("usage: dbdb del --prefix <key>", "--if and --prefix cannot be used together")
	}
	return c.deleteExcept(ctx, c.prefixQuery(), nil)
}

// deleteKeys is how many keys are deleted at a time: a list of operations may have 1 MiB.
const deleteKeys = 500

// deleteExcept deletes the keys of a query that are not in kept. Unless kept is nil, it also spares keys with a
// TTL, which no backup has.
func (c *client) deleteExcept(ctx context.Context, query url.Values, kept map[string]bool) error {
	count := c.counter("deleted")
	query.Set("values", "false")
	for more := true; more; {
		var list []operation
		var err error
		more, err = c.page(ctx, query, deleteKeys, func(_ []byte, r record) {
			if kept == nil || !kept[r.Key] && r.TTL == 0 {
				list = append(list, operation{Op: "del", Key: r.Key})
			}
		})
		if err != nil {
			return err
		}
		if len(list) == 0 {
			continue
		}
		if _, err := c.apply(ctx, cluster.JSON(list)); err != nil {
			return err
		}
		count.add(len(list))
	}
	count.end()
	return nil
}

// write carries out an operation on the key of the command line.
func (c *client) write(ctx context.Context, o operation) error {
	o.Key, o.If, o.TTL = c.words[0], json.Number(c.index), c.ttl
	if !utf8.ValidString(o.Key) { // JSON would change it
		return cli.Misuse(cli.HelpHint, "the key is not valid UTF-8")
	}
	a, err := c.apply(ctx, cluster.JSON(o))
	if err != nil {
		return err
	}
	a.Body = fmt.Appendf(nil, "{\"index\":%s,\"term\":%s}\n", a.Header.Get("Dbdb-Index"), a.Header.Get("Dbdb-Term"))
	return c.print(a, func(io.Writer) {})
}

// apply sends an operation, or a list of them.
func (c *client) apply(ctx context.Context, body []byte) (transport.Response, error) {
	a, err := c.change(ctx, http.MethodPost, "/apply", body)
	if err == nil && a.Header.Get("Dbdb-Index") == "" {
		err = c.unknownOutcome()
	}
	return a, err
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
