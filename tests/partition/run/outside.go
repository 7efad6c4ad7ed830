package run

import (
	"context"
	"io"
	"net/http"

	"dbdb/cmd/dbdb/cli"
	commands "dbdb/cmd/dbdb/client"
	"dbdb/httpapi/client"
	"dbdb/tests/partition/cluster"
	"dbdb/tests/testkit"
)

// This file gives workloads what lies outside the cluster: the CLI, a gateway, and other clusters.

// NodeAddr returns the address of a node's HTTP port.
func (r *Env) NodeAddr(node int) string { return r.backend.Addr(node) }

// Command runs a command of the CLI.
func (r *Env) Command(ctx context.Context, in io.Reader, out io.Writer, args ...string) error {
	args = append(args, r.backend.Credentials().Flags()...)
	return commands.Program{Dial: r.backend.Dial}.Run(ctx, args, nil, cli.Streams{In: in, Out: out, Err: io.Discard})
}

// NewRestoreClient returns a Go client of the cluster at RestoreTarget. The caller closes it.
func (r *Env) NewRestoreClient() *client.Client {
	secrets := r.backend.Credentials()
	c, err := client.New(client.Config{
		Endpoints: []string{r.RestoreTarget}, FixedEndpoints: true, Dial: r.backend.Dial, Token: secrets.OperatorToken, TLS: secrets.TLS,
	})
	testkit.Must(err)
	return c
}

// StartGateway runs an HTTP proxy at cluster.GatewayAddr, in front of a node. It needs the virtual backend.
func (r *Env) StartGateway(node int, intercept func(*http.Response)) (stop func()) {
	return r.virtual.StartProxy(cluster.GatewayAddr, r.backend.Addr(node), intercept)
}

// StartSuccessor starts a cluster that can replace the run's own. It needs the virtual backend.
func (r *Env) StartSuccessor() (c *HTTPClient, stop func()) {
	return r.startStranger(r.virtual.Successor), r.virtual.Successor.Kill
}

// StartStranger starts a node as a separate cluster, and returns a raw client for it. That cluster accepts the same
// tokens, as a staging cluster might.
func (r *Run) StartStranger(stranger *cluster.VirtualNode) *HTTPClient {
	return r.startStranger(stranger)
}

func (r *Env) startStranger(stranger *cluster.VirtualNode) *HTTPClient {
	stranger.Config.Bootstrap = true
	stranger.Start()
	c := r.NewHTTPClient("", "stranger's client", 0, NodeTimeout)
	c.Addr = stranger.Addr()
	r.Await("another cluster starts", func() bool { return c.Status().Ready })
	return c
}
