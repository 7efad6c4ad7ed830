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

// This file gives workloads the programs that surround a cluster in production: the command-line tool, an HTTP gateway,
// and other clusters.

// NodeAddr returns the address of a node's HTTP port.
func (r *Env) NodeAddr(node int) string { return r.backend.Addr(node) }

// Command runs a command of dbdb's CLI, such as export, with the operator's credentials. The command runs in this
// process, so that it can use the simulated network.
func (r *Env) Command(ctx context.Context, in io.Reader, out io.Writer, args ...string) error {
	args = append(args, r.backend.Credentials().Flags()...)
	program := commands.Program{Dial: r.backend.Dial}
	streams := cli.Streams{In: in, Out: out, Err: io.Discard}
	return program.Run(ctx, args, nil, streams)
}

// NewRestoreClient returns a Go client of the cluster into which backups are restored. The caller closes the client.
func (r *Env) NewRestoreClient() *client.Client {
	credentials := r.backend.Credentials()
	c, err := client.New(client.Config{
		Endpoints:      []string{r.RestoreTarget},
		FixedEndpoints: true,
		Dial:           r.backend.Dial,
		Token:          credentials.OperatorToken,
		TLS:            credentials.TLS,
	})
	testkit.Must(err)
	return c
}

// StartGateway runs an HTTP proxy at cluster.GatewayAddr, in front of a node, until stop is called. The function
// intercept may change each of the node's responses. StartGateway needs the virtual backend.
func (r *Env) StartGateway(node int, intercept func(*http.Response)) (stop func()) {
	return r.virtual.StartProxy(cluster.GatewayAddr, r.backend.Addr(node), intercept)
}

// StartSuccessor starts a new, empty cluster, and returns a client of that cluster. A workload can then redirect a Go
// client there, as if an operator had replaced the run's own cluster. StartSuccessor needs the virtual backend.
func (r *Env) StartSuccessor() (c *HTTPClient, stop func()) {
	successor := r.virtual.Successor
	return r.startAlone(successor), successor.Kill
}

// StartStranger starts a node as a separate cluster, and returns a client of that cluster. The stranger accepts the same
// tokens as the run's own cluster, as a staging cluster might.
func (r *Run) StartStranger(stranger *cluster.VirtualNode) *HTTPClient {
	return r.startAlone(stranger)
}

// startAlone makes a node found a cluster of its own, waits until that cluster is ready, and returns a client of it.
func (r *Env) startAlone(node *cluster.VirtualNode) *HTTPClient {
	node.Config.Bootstrap = true
	node.Start()
	const anyNode = 0 // Addr overrides the node.
	c := r.NewHTTPClient(noGuarantee, "stranger's client", anyNode, NodeTimeout)
	c.Addr = node.Addr()
	r.Await("another cluster starts", func() bool { return c.Status().Ready })
	return c
}
