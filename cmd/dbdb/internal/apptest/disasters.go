package apptest

import (
	"net/http"
	"strings"
	"time"

	"dbdb/cmd/dbdb/internal/cli"

	"github.com/stretchr/testify/require"
)

// RunRecover runs dbdb recover on the data directory of a stopped node.
func (n *Node) RunRecover(flags ...string) (code int, stdout, stderr string) {
	return n.Machine.RunOnce(nil, append([]string{"recover", "--data-dir", n.Dir}, flags...)...)
}

// LongAfter is enough time for every node to call its peers several times.
const LongAfter = 5 * time.Second

// AwaitHalt waits until the node has logged a halt for this reason, and returns what its status says.
func (n *Node) AwaitHalt(reason string) string {
	n.T.Helper()
	n.AwaitLog(`level=ERROR msg="` + n.Name + " has halted")
	halted := n.Status().Halted
	require.Contains(n.T, halted, reason)
	return halted
}

// OverruleFlag keeps another node from halting for the cluster of n.
func (n *Node) OverruleFlag() string { return "--overrule=" + n.Status().Cluster }

// RequireFirstWriteFails sends a write as soon as the node accepts a connection.
func (n *Node) RequireFirstWriteFails() {
	n.T.Helper()
	var status int
	var body string
	for ; status == 0; time.Sleep(time.Millisecond) {
		status, body = n.Call("PUT", "/v1/kv/x", "lost")
	}
	require.Equal(n.T, http.StatusServiceUnavailable, status, body)
	require.Contains(n.T, body, n.Name+" has halted")
}

// RecoverAlone recovers a stopped node, starts it, and sets x to its name.
func (n *Node) RecoverAlone() {
	n.T.Helper()
	code, _, stderr := n.RunRecover("--yes")
	require.Zero(n.T, code, stderr)
	CheckServing(n.T, n.Start().AwaitReady())
}

const (
	SavedKeys = `{"key":"user/1","value":"Ada","index":8}` + "\n" + `{"key":"user/2","value":"Grace","index":9}` + "\n"
	// WholeBackup is a backup of SavedKeys.
	WholeBackup = SavedKeys + `{"index":9,"since":"3f2a61d0-9","prefix":"","keyCount":2,"keyChecksum":4001703599}` + "\n"
	// EmptyBackup has no keys. Its restore creates an empty cluster whose log index has jumped.
	EmptyBackup = `{"since":"0-0","prefix":"","keyCount":0}`
	// CurlMarker ends a backup of any keys.
	CurlMarker = `{"index":9,"since":"3f2a61d0-9"}`
)

// RunRestore runs dbdb recover --from for a stopped node, with the backup on standard input.
func (n *Node) RunRestore(backup string, flags ...string) (code int, stdout, stderr string) {
	args := append([]string{"recover", "--from", "-", "--node-id", n.Name, "--data-dir", n.Dir}, flags...)
	var out, errs strings.Builder
	code = n.Machine.Run(n.T.Context(), args, nil, cli.Streams{In: strings.NewReader(backup), Out: &out, Err: &errs})
	return code, out.String(), errs.String()
}

// RestoreFrom requires a restore to succeed.
func (n *Node) RestoreFrom(backup string) *Node {
	code, _, stderr := n.RunRestore(backup, "--yes")
	require.Zero(n.T, code, stderr)
	return n
}
