package secrets_test

import (
	"os"
	"path/filepath"
	"regexp"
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

// This file tests how a running node reloads its secret files. The cluster key authenticates nodes, and tokens
// authenticate clients. Each file holds one secret per line, so that an old and a new secret can overlap.

// loadMessages returns what the node logged each time it loaded a new version of the flag's file, such as
// "loaded --token-file: 2 entries, fingerprint …".
func loadMessages(n *apptest.Node, flag string) []string {
	message := regexp.MustCompile(`loaded ` + flag + `: \d+ (entry|entries), fingerprint \w+`)
	return message.FindAllString(n.Log.String(), -1)
}

// A fingerprint is a digest of a secret file that is safe to log. An operator compares the nodes' fingerprints to see
// that one step of a rotation has reached all nodes, before taking the next step.
func TestNodesLogTheSameFingerprintForEachRotationStep(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		oldKey, newKey := rpc.NewSecret()+"\n", rpc.NewSecret()+"\n"
		keyFile := testkit.TempFile(t, "key", oldKey)
		oldToken, newToken := "admin-4f1c9a7e4f1c\n", "hunter2-7c41d07c41"
		tokenFile := testkit.TempFile(t, "tokens", oldToken)
		flags := []string{"--cluster-key", keyFile, "--token-file", tokenFile}
		node1 := m.NewNode("node1").Start(append(flags, "--bootstrap")...).AwaitReady()
		node2 := m.NewNode("node2").Start(append(flags, "--join", node1.Addr())...).AwaitReady()

		steps := []struct{ path, text string }{
			{keyFile, oldKey + newKey}, // Accept the new key.
			{keyFile, newKey + oldKey}, // Use the new key.
			{keyFile, newKey},          // Revoke the old key.
			{tokenFile, oldToken + newToken + " full\n"},
			{tokenFile, newToken + "\n"},
		}
		for _, step := range steps {
			testkit.WriteFile(t, step.path, step.text)
			time.Sleep(3 * apptest.ReloadInterval)
		}

		// The key file had four versions. The token file had three, but its fingerprint is keyed with the first
		// line of the key file, and so also changed in the second step.
		for _, flag := range []string{"--cluster-key", "--token-file"} {
			assert.Len(t, loadMessages(node1, flag), 4, flag)
			assert.Equal(t, loadMessages(node1, flag), loadMessages(node2, flag))
		}
		for _, secret := range []string{"admin", "hunter2", oldKey[:8], newKey[:8]} {
			assert.NotContains(t, node1.Log.String(), secret, "the log must not reveal even the start of a secret")
		}
	})
}

// Without a cluster key, a fingerprint omits the tokens that dbdb has not generated.
func TestNodeLogsAReloadThatLeavesTheFingerprintUnchanged(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		tokenFile := testkit.TempFile(t, "tokens", "admin-4f1c9a7e4f1c\n")
		n := m.NewNode("node1").Start("--bootstrap", "--token-file", tokenFile).AwaitReady()

		testkit.WriteFile(t, tokenFile, "hunter2-7c41d07c41\n")
		time.Sleep(5 * apptest.ReloadInterval) // Later reloads must not repeat the message.

		assert.Equal(t, 2, strings.Count(n.Log.String(), "which omits 1 not made by"))
	})
}

func TestLinkToTheNullDeviceRevokesAllTokens(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		tokenFile := apptest.WriteKey(t)
		n := m.NewNode("node1").Start("--bootstrap", "--token-file", tokenFile).AwaitReady()

		require.NoError(t, os.Remove(tokenFile))
		require.NoError(t, os.Symlink(os.DevNull, tokenFile))
		time.Sleep(11 * apptest.ReloadInterval) // An empty file revokes the tokens at its tenth reload.

		assert.Contains(t, n.Log.String(), "all tokens of --token-file are revoked")
	})
}

func TestNodeDoesNotStartWithAHeadingInItsTokenFile(t *testing.T) {
	for heading, want := range map[string]string{
		"[apps]":               "line 2: the first word is not a token",
		"production-cluster-1": "line 2: only the file's first token may stand alone",
	} {
		tokenFile := testkit.TempFile(t, "tokens", rpc.NewSecret()+"\n"+heading+"\n")

		code, _, stderr := apptest.RunOnce(t, nil, "--token-file", tokenFile)

		assert.Equal(t, app.ExitUsage, code)
		assert.Contains(t, stderr, want)
	}
}

// A secret manager may hand over the cluster key once, through a named pipe.
func TestKeyOnAPipeDoesNotStopTheReloadOfTokens(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "cluster.key")
	require.NoError(t, syscall.Mkfifo(pipe, 0o600))
	go os.WriteFile(pipe, []byte(rpc.NewSecret()), 0o600)
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		tokenFile := apptest.WriteKey(t)
		n := m.NewNode("node1").Start("--bootstrap", "--cluster-key", pipe, "--token-file", tokenFile).AwaitReady()

		testkit.WriteFile(t, tokenFile, "# All tokens are revoked.\n")

		n.AwaitLog("all tokens of --token-file are revoked")
	})
}

func TestEverySecretFileHasASizeLimit(t *testing.T) {
	cert, key := apptest.WriteCertificate(t, t.TempDir())
	for _, line := range []string{
		apptest.NodeLine + " --cluster-key /dev/zero",
		apptest.NodeLine + " --token-file /dev/zero",
		apptest.NodeLine + " --tls-cert /dev/zero --tls-key " + key,
		apptest.NodeLine + " --tls-key /dev/zero --tls-cert " + cert,
		"get x --token-file /dev/zero",
		"get x --tls-ca /dev/zero",
	} {
		code, _, stderr := apptest.RunOnce(t, nil, strings.Fields(line)...)

		assert.Equal(t, app.ExitUsage, code, line)
		assert.Contains(t, stderr, "larger than the limit of 4 MiB", line)
	}
}
