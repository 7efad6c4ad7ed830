package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"dbdb/rpc"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests how a running node reloads its secret files. The cluster key authenticates nodes, and tokens
// authenticate clients. Each file holds one secret per line, so that an old and a new secret can overlap.

// reloadInterval is how often a node rereads its secret files.
const reloadInterval = time.Second

// loadMessages returns what the node logged each time it loaded a new version of the flag's file, such as
// "loaded --token-file: 2 entries, fingerprint …".
func (n *testNode) loadMessages(flag string) []string {
	message := regexp.MustCompile(`loaded ` + flag + `: \d+ (entry|entries), fingerprint \w+`)
	return message.FindAllString(n.log.String(), -1)
}

// A fingerprint is a digest of a secret file that is safe to log. An operator compares the nodes' fingerprints to see
// that one step of a rotation has reached all nodes, before taking the next step.
func TestNodesLogTheSameFingerprintForEachRotationStep(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		oldKey, newKey := rpc.NewSecret()+"\n", rpc.NewSecret()+"\n"
		keyFile := testkit.TempFile(t, "key", oldKey)
		oldToken, newToken := "admin-4f1c9a7e4f1c\n", "hunter2-7c41d07c41"
		tokenFile := testkit.TempFile(t, "tokens", oldToken)
		flags := []string{"--cluster-key", keyFile, "--token-file", tokenFile}
		node1 := m.newNode("node1").start(append(flags, "--bootstrap")...).awaitReady()
		node2 := m.newNode("node2").start(append(flags, "--join", node1.addr())...).awaitReady()

		steps := []struct{ path, text string }{
			{keyFile, oldKey + newKey}, // Accept the new key.
			{keyFile, newKey + oldKey}, // Use the new key.
			{keyFile, newKey},          // Revoke the old key.
			{tokenFile, oldToken + newToken + " full\n"},
			{tokenFile, newToken + "\n"},
		}
		for _, step := range steps {
			testkit.WriteFile(t, step.path, step.text)
			time.Sleep(3 * reloadInterval)
		}

		// The key file had four versions. The token file had three, but its fingerprint is keyed with the first
		// line of the key file, and so also changed in the second step.
		for _, flag := range []string{"--cluster-key", "--token-file"} {
			assert.Len(t, node1.loadMessages(flag), 4, flag)
			assert.Equal(t, node1.loadMessages(flag), node2.loadMessages(flag))
		}
		for _, secret := range []string{"admin", "hunter2", oldKey[:8], newKey[:8]} {
			assert.NotContains(t, node1.log.String(), secret, "the log must not reveal even the start of a secret")
		}
	})
}

// Without a cluster key, a fingerprint omits the tokens that dbdb has not generated.
func TestNodeLogsAReloadThatLeavesTheFingerprintUnchanged(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		tokenFile := testkit.TempFile(t, "tokens", "admin-4f1c9a7e4f1c\n")
		n := m.newNode("node1").start("--bootstrap", "--token-file", tokenFile).awaitReady()

		testkit.WriteFile(t, tokenFile, "hunter2-7c41d07c41\n")
		time.Sleep(5 * reloadInterval) // Later reloads must not repeat the message.

		assert.Equal(t, 2, strings.Count(n.log.String(), "which omits 1 not made by"))
	})
}

func TestLinkToTheNullDeviceRevokesAllTokens(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		tokenFile := writeKey(t)
		n := m.newNode("node1").start("--bootstrap", "--token-file", tokenFile).awaitReady()

		require.NoError(t, os.Remove(tokenFile))
		require.NoError(t, os.Symlink(os.DevNull, tokenFile))
		time.Sleep(11 * reloadInterval) // An empty file revokes the tokens at its tenth reload.

		assert.Contains(t, n.log.String(), "all tokens of --token-file are revoked")
	})
}

func TestNodeDoesNotStartWithAHeadingInItsTokenFile(t *testing.T) {
	for heading, want := range map[string]string{
		"[apps]":               "line 2: the first word is not a token",
		"production-cluster-1": "line 2: only the file's first token may stand alone",
	} {
		tokenFile := testkit.TempFile(t, "tokens", rpc.NewSecret()+"\n"+heading+"\n")

		code, _, stderr := runOnce(t, nil, "--token-file", tokenFile)

		assert.Equal(t, exitUsage, code)
		assert.Contains(t, stderr, want)
	}
}

// A secret manager may hand over the cluster key once, through a named pipe.
func TestKeyOnAPipeDoesNotStopTheReloadOfTokens(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "cluster.key")
	require.NoError(t, syscall.Mkfifo(pipe, 0o600))
	go os.WriteFile(pipe, []byte(rpc.NewSecret()), 0o600)
	inVirtualTime(t, func(t *testing.T, m *machine) {
		tokenFile := writeKey(t)
		n := m.newNode("node1").start("--bootstrap", "--cluster-key", pipe, "--token-file", tokenFile).awaitReady()

		testkit.WriteFile(t, tokenFile, "# All tokens are revoked.\n")

		n.awaitLog("all tokens of --token-file are revoked")
	})
}

// A container that mounts a single file keeps seeing the old file after the host replaces it, so a revoked secret
// would stay valid. A node notices such a stale mount, but only for the files that are listed in SecretPaths.
func TestEverySecretFileIsCheckedForAStaleMount(t *testing.T) {
	cert, key := writeCertificate(t, t.TempDir())
	paths := map[string]string{
		"--cluster-key": writeKey(t),
		"--token-file":  writeKey(t),
		"--tls-cert":    cert,
		"--tls-key":     key,
		"--tls-ca":      cert,
	}
	args := []string{"--node-id", "node1", "--raft-port", "2221", "--http-port", "8221"}
	for flag, path := range paths {
		args = append(args, flag, path)
	}

	o, err := parseOptions(args, nil)

	require.NoError(t, err)
	assert.Equal(t, paths, o.SecretPaths)
}

func TestEverySecretFileHasASizeLimit(t *testing.T) {
	cert, key := writeCertificate(t, t.TempDir())
	for _, line := range []string{
		nodeLine + " --cluster-key /dev/zero",
		nodeLine + " --token-file /dev/zero",
		nodeLine + " --tls-cert /dev/zero --tls-key " + key,
		nodeLine + " --tls-key /dev/zero --tls-cert " + cert,
		"get x --token-file /dev/zero",
		"get x --tls-ca /dev/zero",
	} {
		code, _, stderr := runOnce(t, nil, strings.Fields(line)...)

		assert.Equal(t, exitUsage, code, line)
		assert.Contains(t, stderr, "larger than the limit of 4 MiB", line)
	}
}
