package dbdbtest

import (
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"
	"time"

	"dbdb/cmd/dbdb/internal/server"
	"dbdb/httpapi/client"

	"github.com/stretchr/testify/require"
)

func (n *Node) set(value string) int {
	resp, err := n.cfg.Client.Send(n.t.Context(), n.Addr, client.Request{Method: "POST", Path: "/apply", Body: []byte(`{"op":"set","key":"x","value":"` + value + `"}`)})
	require.NoError(n.t, err)
	return resp.Status
}

func (n *Node) awaitValue(want string) {
	await(n.t, n.Name+" to return "+want, func() bool {
		resp, _ := n.cfg.Client.Get(n.t.Context(), n.Addr, "/v1/kv/x")
		return string(resp.Body) == want
	})
}

// README.md steps through this test.
func TestFollowOneWrite(t *testing.T) {
	c := New(t, 3, RequestTimeout(time.Hour))
	require.Equal(t, 200, c.Nodes[1].set("23"))
	for _, n := range c.Nodes {
		n.awaitValue("23")
	}
}

func TestMinorityCatchesUpAfterHeal(t *testing.T) {
	t.Parallel()
	c := New(t, 5)
	c.Partition(c.Nodes[:2]...)
	require.Equal(t, 200, c.Leader().set("majority"))
	require.Contains(t, []int{503, 504}, c.Nodes[0].set("minority"))
	c.Heal()
	c.Nodes[0].awaitValue("majority")
}

func TestLeaderWaitsForJoiningNodesButNotRemovedOnes(t *testing.T) {
	t.Parallel()
	c := NewUnstarted(t, 3)
	for _, n := range c.Nodes {
		n.Start()
	}
	old := c.Leader()
	c.Partition(old)
	require.NotEqual(t, old.Name, c.Leader().Name)
	resp, err := old.cfg.Client.Send(t.Context(), c.Leader().Addr, client.Request{Method: "DELETE", Path: "/v1/members/" + old.Name})
	require.NoError(t, err)
	require.Equal(t, 200, resp.Status)
	c.Heal()
	require.NotEqual(t, old.Name, c.Leader().Name)
}

func TestRestartKeepsAddressAndData(t *testing.T) {
	t.Parallel()
	n := New(t, 1).Nodes[0]
	require.Equal(t, 200, n.set("23"))
	n.Stop()
	_, err := n.cfg.Client.Get(t.Context(), n.Addr, "/healthz")
	require.ErrorIs(t, err, syscall.ECONNREFUSED)
	n.Start()
	n.awaitValue("23")
}

func TestReadmeExampleRunsInAnotherModule(t *testing.T) {
	t.Parallel()
	readme, err := os.ReadFile("README.md")
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "app_test.go"), regexp.MustCompile("(?s)```go\n(.*?)```").FindSubmatch(readme)[1], 0o600))
	const script = `cd ../../..; cp go.mod go.sum "$0"; go -C "$0" mod edit -module app -require dbdb@v0.0.0 -replace dbdb="$PWD"; go -C "$0" test`
	out, err := exec.Command("sh", "-ec", script, dir).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

func BenchmarkStartThreeNodes(b *testing.B) {
	for b.Loop() {
		c := New(b, 3, func(cfg *server.Config) { cfg.Logger = slog.New(slog.DiscardHandler) })
		b.StopTimer()
		for _, n := range c.Nodes {
			n.Stop()
		}
		b.StartTimer()
	}
}
