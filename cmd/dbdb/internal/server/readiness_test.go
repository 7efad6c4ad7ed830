package server_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"dbdb/cmd/dbdb/internal/app"
	"dbdb/cmd/dbdb/internal/apptest"
	"dbdb/rpc"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests what /readyz and the first line of "dbdb status" say about a node whose token file is broken.

const healthyTrio = "The cluster serves. One node may fail."

// securedTrio is a cluster of three, in which node3 has a token file of its own.
type securedTrio struct {
	node1, node3 *apptest.Node
	content      string // of both token files, at the start
	sharedFile   string // for node1, node2 and the operator
	fileOfNode3  string
}

func newSecuredTrio(m *apptest.Machine) securedTrio {
	c := securedTrio{content: rpc.NewSecret() + "\n"}
	c.sharedFile = testkit.TempFile(m.T, "tokens", c.content)
	c.fileOfNode3 = testkit.TempFile(m.T, "tokens", c.content)
	c.node1 = m.NewNode("node1").Start("--bootstrap", "--token-file", c.sharedFile).AwaitReady()
	m.NewNode("node2").Start("--join", c.node1.Addr(), "--token-file", c.sharedFile).AwaitReady()
	c.node3 = m.NewNode("node3").Start("--join", c.node1.Addr(), "--token-file", c.fileOfNode3).AwaitReady()
	testkit.Eventually(m.T, "the cluster is healthy", func() bool { return c.summary() == healthyTrio })
	return c
}

// summary returns the first line of node1's status.
func (c securedTrio) summary() string {
	_, stdout, _ := c.node1.Machine.RunOnce(nil, "status", "--http", c.node1.Addr(), "--token-file", c.sharedFile)
	line, _, _ := strings.Cut(stdout, "\n")
	return line
}

func TestNodeWithoutTokensIsNotReadyUntilItsFileIsCorrected(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		c := newSecuredTrio(m)

		testkit.WriteFile(t, c.fileOfNode3, "# All tokens are revoked.\n")
		c.node3.AwaitLog("all tokens of --token-file are revoked")

		status, body := c.node3.Call("GET", "/readyz", "")
		assert.Equal(t, http.StatusServiceUnavailable, status)
		assert.Contains(t, body, "[-]tokens failed: this node accepts no token")
		assert.Regexp(t, `^The cluster serves, but node3 accepts no token\. On node3, the --token-file must be corrected: `, c.summary())

		testkit.WriteFile(t, c.fileOfNode3, c.content)
		time.Sleep(2 * apptest.ReloadInterval)

		status, _ = c.node3.Call("GET", "/readyz", "")
		assert.Equal(t, http.StatusOK, status)
		assert.Equal(t, healthyTrio, c.summary())
	})
}

func TestStatusNamesATokenFileThatWouldBlockARestart(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		c := newSecuredTrio(m)

		testkit.WriteFile(t, c.fileOfNode3, c.content+rpc.NewSecret()+" raed:app/\n")
		time.Sleep(2 * apptest.ReloadInterval)

		summary := c.summary()
		assert.Regexp(t, `^The cluster serves, but node3 could not restart\. On node3, the --token-file must be corrected: line 2: `, summary)
		assert.NotContains(t, summary, "may fail", "a rolling restart waits for these words")
		status, _ := c.node3.Call("GET", "/readyz", "")
		assert.Equal(t, http.StatusOK, status, "the node still serves its valid token")

		c.node3.ShutDown()
		c.node3.Start("--token-file", c.fileOfNode3)
		assert.Equal(t, app.ExitUsage, c.node3.AwaitExit())
	})
}

// Some operators provide the file only for each start, and their rolling restarts must go on.
func TestMissingTokenFileIsNamedButANodeMayStillFail(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		c := newSecuredTrio(m)

		require.NoError(t, os.Remove(c.fileOfNode3))
		time.Sleep(2 * apptest.ReloadInterval)

		assert.Equal(t, healthyTrio+" On node3, the --token-file is missing, and a restart needs it.", c.summary())
	})
}

func TestTokenFileOnAPipeCausesNoWarning(t *testing.T) {
	token := rpc.NewSecret() + "\n"
	pipe := filepath.Join(t.TempDir(), "tokens")
	require.NoError(t, syscall.Mkfifo(pipe, 0o600))
	go os.WriteFile(pipe, []byte(token), 0o600)
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		n := m.NewNode("node1").Start("--bootstrap", "--token-file", pipe).AwaitReady()
		time.Sleep(2 * apptest.ReloadInterval)

		_, stdout, _ := m.RunOnce(nil, "status", "--http", n.Addr(), "--token-file", testkit.TempFile(t, "token", token))

		assert.Regexp(t, "^The cluster serves. It has only one node, which must not fail.\n", stdout)
	})
}
