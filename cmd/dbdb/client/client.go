package client

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"dbdb/cmd/dbdb/cli"
	"dbdb/cmd/dbdb/internal/transport"
	"dbdb/kvstore"
	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
	"dbdb/kvstore/cluster/history"
)

// Exit codes of commands, beside 0, 1 and 2.
const (
	exitNotFound  = 3 // no such key
	exitUnknown   = 4 // the change may or may not have been made
	exitCondition = 5 // the key has another index than --if
)

// clientTimeout is longer than a node takes to find a leader and to give up on it.
const clientTimeout = 15 * time.Second

// client is a command that talks to a node.
type client struct {
	program Program
	nodes   []string // the addresses to try
	target  string   // the one of them that is asked
	access  transport.Client
	words   []string
	cli.Streams

	output   string // text, json or, by default, ""
	again    bool   // show the answer anew each second
	index    string // that the key must have
	ttl      int    // seconds; 0: none
	try      bool   // do not wait for a lock
	wait     int    // seconds, for a lock; 0: without end
	holds    string // what the key of a lock has as its value
	isPrefix bool   // the word is one, and all keys that begin with it are meant
	keysOnly bool
	to       string // the file of an export, or "" for standard output
	exact    bool   // import deletes what the backup does not have
	force    bool   // override a safety check of export or import
	stale    bool   // export without a quorum
}

// keyIndex reads the index of a key.
func keyIndex(v string) (string, error) {
	if _, err := strconv.ParseUint(v, 10, 64); err != nil || v[0] == '0' && v != "0" {
		return "", errors.New("it must be the index of the key, such as 17, or 0")
	}
	return v, nil
}

// seconds reads a time such as 30s, 5m or 30.
func seconds(v string) (int, error) {
	if _, err := strconv.Atoi(v); err == nil {
		v += "s"
	}
	d, err := time.ParseDuration(v)
	if err != nil || d < time.Second || d > kvstore.MaxTTL*time.Second || d%time.Second != 0 {
		return 0, errors.New("use whole seconds from 1s to 24h, such as 30s, 5m or 1h")
	}
	return int(d / time.Second), nil
}

// specs are the flags that a command takes.
func (c *client) specs(names []string) (specs []cli.Flag) {
	all := map[string]cli.Flag{
		"http":   {Name: "http", Value: "<address>", Help: "node address (default localhost:8221, env DBDB_HTTP); with a\ncomma-separated list, the next node is tried if a connection fails", Set: cli.Parsed(&c.nodes, Addresses)},
		"watch":  {Name: "watch", Help: "refresh every second until Ctrl-C", NoEnv: true, Set: cli.Boolean(&c.again)},
		"o":      {Name: "o", Value: "<format>", Help: "text or json (default text)", NoEnv: true, Set: cli.OneOf(&c.output, "text", "json")},
		"lines":  {Name: "o", Value: "<format>", Help: "text (a table) or json (one line per key); the default is text on a\nterminal, otherwise json", NoEnv: true, Set: cli.OneOf(&c.output, "text", "json")},
		"keys":   {Name: "keys", Help: "print only the keys, one per line", NoEnv: true, Set: cli.Boolean(&c.keysOnly)},
		"prefix": {Name: "prefix", Help: "delete all keys that begin with <key>", NoEnv: true, Set: cli.Boolean(&c.isPrefix)},
		"to":     {Name: "to", Value: "<file>", Help: "write the backup to this file, replacing it atomically", NoEnv: true, Set: cli.Text(&c.to)},
		"ttl":    {Name: "ttl", Value: "<time>", Help: "expire the key after at least this time, from 1s to 24h, unless it is set\nagain (default: never)", NoEnv: true, Set: cli.Parsed(&c.ttl, seconds)},
		"expiry": {Name: "ttl", Value: "<time>", Help: "lease duration (default 10s, minimum 5s): a dead holder's lock expires\nafter 1 to 1.5 times this; the command is terminated if renewals fail\nfor half of it", NoEnv: true, Set: cli.Parsed(&c.ttl, lockSeconds)},
		"value":  {Name: "value", Value: "<text>", Help: "value of the key while the lock is held (default: hostname, process ID\nand a random suffix)", NoEnv: true, Set: cli.Text(&c.holds)},
		"try":    {Name: "try", Help: "exit with 201 instead of waiting if the lock is held", NoEnv: true, Set: cli.Boolean(&c.try)},
		"wait":   {Name: "wait", Value: "<time>", Help: "wait at most this long for the lock, such as 30s, then exit with 201", NoEnv: true, Set: cli.Parsed(&c.wait, seconds)},
		"exact":  {Name: "exact", Help: "also delete keys that are not in the backup", NoEnv: true, Set: cli.Boolean(&c.exact)},
		"edited": {Name: "force", Help: "with --exact: delete even if the backup's keys were edited, or it is stale", NoEnv: true, Set: cli.Boolean(&c.force)},
		"force":  {Name: "force", Help: "with --to: replace even a newer backup, or one of another cluster or prefix;\nwith --stale: export even a node that has not applied its log", NoEnv: true, Set: cli.Boolean(&c.force)},
		"stale":  {Name: "stale", Help: "export this node's copy, which needs no quorum but may lack recent writes", NoEnv: true, Set: cli.Boolean(&c.stale)},
		"if":     {Name: "if", Value: "<index>", Help: "compare-and-swap: require this modification index (see list or\nget -o json); 0 requires that the key does not exist", NoEnv: true, Set: cli.Parsed(&c.index, keyIndex)},
	}
	for _, name := range names {
		if specs = append(specs, all[name]); name == "http" {
			specs = append(specs, (*Access)(&c.access).Flags()...)
		}
	}
	return specs
}

// aim chooses the node to ask. Without --http, it is the one with this environment, as in a
// container, or else the first node of the README.
func (c *client) aim(env cli.Environment) {
	if len(c.nodes) == 0 {
		c.nodes = []string{net.JoinHostPort("localhost", cmp.Or(env.Get("DBDB_HTTP_PORT"), "8221"))}
	}
	c.target = c.nodes[0]
}

// ask makes a request that changes nothing. Any error means that it failed.
func (c *client) ask(ctx context.Context, path string) (transport.Response, error) {
	a, err := c.send(ctx, http.MethodGet, path, nil)
	if err != nil {
		return a, c.noAnswer(err)
	}
	return a, c.judge(a)
}

// change makes a request that changes something. Its error tells a change that was
// certainly not made from one that may have been.
func (c *client) change(ctx context.Context, method, path string, body []byte) (transport.Response, error) {
	a, err := c.send(ctx, method, path, body)
	_, notSent := errors.AsType[*transport.NotSentError](err)
	p, ours := a.Problem()
	switch {
	case notSent:
		return a, c.noAnswer(err)
	case err != nil:
		return a, cli.Exit(exitUnknown, "%s did not respond: the request may or may not have taken effect", c.target)
	case a.Status >= 500 && (!ours || p.Code == api.Internal.Code): // from a proxy, or the node has a fault
		return a, cli.Exit(exitUnknown, "%s returned status %d: the request may or may not have taken effect", c.target, a.Status)
	}
	return a, c.judge(a)
}

func (c *client) send(ctx context.Context, method, path string, body []byte) (a transport.Response, err error) {
	ctx, cancel := context.WithTimeout(ctx, clientTimeout)
	defer cancel()
	err = c.tryNodes(func() (err error) {
		a, err = c.access.Do(ctx, method, c.target, path, body, "")
		return err
	})
	return a, err
}

// tryNodes sends a request to the target, and to the next node if nothing listens there.
func (c *client) tryNodes(send func() error) error {
	for tries := 1; ; tries++ {
		err := send()
		if _, notSent := errors.AsType[*transport.NotSentError](err); !notSent || tries >= len(c.nodes) {
			return err
		}
		c.nextNode()
	}
}

func (c *client) nextNode() {
	c.target = c.nodes[(slices.Index(c.nodes, c.target)+1)%len(c.nodes)]
}

func (c *client) noAnswer(err error) error {
	from, hint := c.target, ""
	switch _, notSent := errors.AsType[*transport.NotSentError](err); {
	case notSent && len(c.nodes) > 1:
		from = strings.Join(c.nodes, ", ")
	case notSent:
		hint = "; use --http to try another node"
	}
	return fmt.Errorf("no response from %s: %w%s", from, history.RootCause(err), hint)
}

// stream gives each line of an answer to use.
func (c *client) stream(ctx context.Context, path string, use func(line []byte) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(clientTimeout, func() { cancel(errSilent) })
	defer silence.Stop()
	var resp *http.Response
	err := c.tryNodes(func() (err error) {
		resp, err = c.access.Open(ctx, http.MethodGet, c.target, path, nil, "")
		return err
	})
	if err != nil {
		return c.noAnswer(err)
	}
	defer resp.Body.Close()
	body := awaited{resp.Body, silence}
	if resp.StatusCode != http.StatusOK {
		b, err := io.ReadAll(io.LimitReader(body, transport.MaxBody))
		return cmp.Or(err, c.judge(transport.Response{Status: resp.StatusCode, Header: resp.Header, Body: b}))
	}
	in := bufio.NewReaderSize(body, 64<<10)
	for {
		line, err := in.ReadBytes('\n')
		switch {
		case err == io.EOF && len(line) == 0:
			return nil
		case err != nil:
			return fmt.Errorf("the response from %s was truncated: %w", c.target, cmp.Or(context.Cause(ctx), err))
		}
		if err := use(line); err != nil {
			return err
		}
	}
}

var errSilent = fmt.Errorf("no data received for %v", clientTimeout)

// awaited is an answer whose sender must not be silent for clientTimeout. The reader may take its
// time.
type awaited struct {
	io.Reader
	silence *time.Timer
}

func (a awaited) Read(p []byte) (int, error) {
	a.silence.Reset(clientTimeout)
	defer a.silence.Stop()
	return a.Reader.Read(p)
}

// judge turns an answer into an error, unless its status is 2xx.
func (c *client) judge(a transport.Response) error {
	if a.Status >= 200 && a.Status < 300 {
		return nil
	}
	p, ok := a.Problem()
	switch {
	case string(a.Body) == transport.HTTPSRequired:
		return fmt.Errorf("%s uses HTTPS, which needs --tls-ca", c.target)
	case !ok:
		return fmt.Errorf("%s returned status %d, and does not look like a dbdb node", c.target, a.Status)
	case p.Code == api.OutcomeUnknown.Code:
		return cli.Exit(exitUnknown, "%s", p.Detail)
	case p.Code == api.ConditionFailed.Code:
		return cli.Exit(exitCondition, "%s", p.Detail)
	}
	return &p
}

// notDbdb is the error for an answer of another program.
func (c *client) notDbdb() error { return fmt.Errorf("%s did not answer like a dbdb node", c.target) }

// unknownOutcome is notDbdb for a change: the other program may have passed it on.
func (c *client) unknownOutcome() error {
	return cli.Exit(exitUnknown, "%w: the request may or may not have taken effect", c.notDbdb())
}

// print writes the answer itself for -o json, and else the text, in columns.
func (c *client) print(a transport.Response, text func(w io.Writer)) error {
	if c.output == "json" {
		_, err := c.Out.Write(a.Body)
		return err
	}
	w := tabwriter.NewWriter(c.Out, 0, 0, 2, ' ', 0)
	text(w)
	return w.Flush()
}

// Addresses reads host:port or http://host:port/, or several with commas.
func Addresses(v string) (list []string, err error) {
	for part := range strings.SplitSeq(v, ",") {
		addr := strings.TrimSuffix(strings.TrimPrefix(strings.TrimSpace(part), "http://"), "/")
		addr = strings.Replace(addr, ".:", ":", 1) // Go does not find localhost. in /etc/hosts
		colon := max(strings.LastIndexByte(addr, ':'), 0)
		if ip, err := netip.ParseAddr(addr[:colon]); err == nil && ip.Is6() {
			return nil, fmt.Errorf("an IPv6 address needs brackets before its port: write [%s]%s", ip, addr[colon:])
		}
		if err := cluster.ValidAddress(addr); err != nil {
			return nil, fmt.Errorf("%w, such as localhost:8221", err)
		}
		list = append(list, addr)
	}
	return list, nil
}
