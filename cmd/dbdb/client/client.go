package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"text/tabwriter"
	"time"

	"dbdb/cmd/dbdb/cli"
	"dbdb/cmd/dbdb/internal/transport"
	dbdb "dbdb/httpapi/client"
	"dbdb/kvstore/api"
)

// Exit codes of commands, beside 0, 1 and 2.
const (
	exitNotFound  = 3 // no such key
	exitUnknown   = 4 // the change may or may not have been made
	exitCondition = 5 // the key has another index than --if
)

// Commands retry long enough for a failover. Those that would lose work also wait for nodes to restart.
const (
	shortRetry = 5 * time.Second
	longRetry  = 30 * time.Second
)

// client is one run of a command.
type client struct {
	program Program
	nodes   []string // of --http
	access  transport.Client
	db      *dbdb.Client
	cluster string // that the command is bound to, or ""; see identity.go
	words   []string
	cli.Streams

	output    string        // text, json or, by default, ""
	refresh   bool          // print the status again each second
	index     *uint64       // that the key must have
	ttl       time.Duration // 0: none
	try       bool          // do not wait for a lock
	wait      time.Duration // for a lock; 0: no limit
	lockValue string
	isPrefix  bool // the argument is one, and all keys that begin with it are meant
	keysOnly  bool
	to        string // the file of an export, or "" or "-" for standard output
	exact     bool   // import deletes what the backup does not have
	force     bool   // override a safety check of export or import
	stale     bool   // export without a quorum
}

// defaultNode is the node that has this environment, as in a container, or else the README's first one.
func defaultNode(env cli.Environment) string {
	return net.JoinHostPort("localhost", cmp.Or(env.Get("DBDB_HTTP_PORT"), "8221"))
}

// connect creates c.db. Only long-running commands discover other members: the rest may be meant for one node.
func (c *client) connect(command string) (err error) {
	cfg := c.access.Config()
	cfg.Dial = c.program.Dial
	cfg.Endpoints, cfg.RetryTimeout = c.nodes, shortRetry
	switch command {
	case "watch":
	case "import":
		cfg.RetryTimeout = longRetry
	case "lock":
		if !c.try {
			cfg.RetryTimeout = longRetry
		}
	default:
		cfg.FixedEndpoints = true
	}
	c.db, err = dbdb.New(cfg)
	return err
}

// explain gives a request's error its exit code, and names the flag that might help.
func (c *client) explain(err error) error {
	e, ok := errors.AsType[*dbdb.Error](err)
	switch {
	case !ok:
		return err
	case errors.Is(e, dbdb.ErrOutcomeUnknown):
		return cli.Exit(exitUnknown, "%w", err)
	case errors.Is(e, dbdb.ErrConditionFailed):
		return cli.Exit(exitCondition, "%w", err)
	case e.Code == api.Unauthorized.Code:
		return errors.New(transport.AuthenticationHint)
	case e.Code == "https_required":
		return fmt.Errorf("%w, which needs --tls-ca", err)
	case errors.Is(e.Unwrap(), context.Canceled): // no node is to blame
		return errors.New("interrupted")
	case errors.Is(transport.ExplainMDNS(err), transport.ErrMDNS):
		return fmt.Errorf("no response from %s: %w", e.Node, transport.ErrMDNS)
	case e.Status == 0 && !e.Connected && e.Node == c.nodes[0] && len(c.nodes) == 1:
		return fmt.Errorf("%w; use --http to try another node", err)
	}
	return err
}

// isDenied reports whether a request was outside the token's scope.
func isDenied(err error) bool {
	e, ok := errors.AsType[*dbdb.Error](err)
	return ok && e.Code == api.PermissionDenied.Code
}

// do sends a request for which the client has no method, or whose response is printed unchanged.
func (c *client) do(ctx context.Context, method, path string, body []byte) (dbdb.Response, error) {
	resp, err := c.db.Do(ctx, c.bound(dbdb.Request{Method: method, Path: path, Body: body}))
	return resp, c.explain(err)
}

// notDbdb is the error for a response of another program.
func notDbdb(resp dbdb.Response) error {
	return fmt.Errorf("%s did not respond like a dbdb node", resp.Node)
}

// unknownOutcome is notDbdb for a change: the other program may have passed it on.
func unknownOutcome(resp dbdb.Response) error {
	return cli.Exit(exitUnknown, "%w: the request may or may not have taken effect", notDbdb(resp))
}

// print writes the JSON for -o json, and otherwise the text, in columns.
func (c *client) print(json []byte, text func(w io.Writer)) error {
	if c.output == "json" {
		_, err := c.Out.Write(json)
		return err
	}
	w := tabwriter.NewWriter(c.Out, 0, 0, 2, ' ', 0)
	text(w)
	return w.Flush()
}
