package main

import (
	"regexp"
	"strings"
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
		tokenFile := testkit.TempFile(t, "tokens", "admin\n")
		flags := []string{"--cluster-key", keyFile, "--token-file", tokenFile}
		node1 := m.newNode("node1").start(append(flags, "--bootstrap")...).awaitReady()
		node2 := m.newNode("node2").start(append(flags, "--join", node1.addr())...).awaitReady()

		steps := []struct{ path, text string }{
			{keyFile, oldKey + newKey}, // Accept the new key.
			{keyFile, newKey + oldKey}, // Use the new key.
			{keyFile, newKey},          // Revoke the old key.
			{tokenFile, "admin\nhunter2\n"},
			{tokenFile, "hunter2\n"},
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

// A token may be followed by permissions, such as read:config/. A token without any is a full token, which may do
// everything. A node warns once about each line that seems to be a full token by mistake.
func TestReloadWarnsAboutAccidentalFullTokens(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		token := rpc.NewSecret()
		tokenFile := testkit.TempFile(t, "tokens", token+" read:config/\n")
		// The test counts all warnings. On a small disk, the default quota would cause another warning.
		n := m.newNode("node1").start("--bootstrap", "--token-file", tokenFile, "--quota", "1MiB").awaitReady()

		heading := "[apps]\n" // The format has no headings, so this line is a token.
		commentedOut := token + " #read:config/\n"
		testkit.WriteFile(t, tokenFile, heading+commentedOut)
		time.Sleep(5 * reloadInterval) // Later reloads must not repeat the warnings.

		// The warnings follow the message about the reload. Without a cluster key, a fingerprint omits the tokens
		// that dbdb has not generated, such as "[apps]". The message ends by saying so.
		log := n.log.String()
		_, afterReload, found := strings.Cut(log, `which omits 1 not made by \"dbdb key\"`)
		require.True(t, found, "the node did not log the reload")
		nextLines := strings.Split(afterReload, "\n")[1:]
		require.GreaterOrEqual(t, len(nextLines), 2)
		assert.Regexp(t, `easy to guess.* line=1$`, nextLines[0])
		assert.Regexp(t, `now has full access.* line=2$`, nextLines[1])
		assert.Equal(t, 2, strings.Count(log, "level=WARN"))
	})
}

// A container that mounts a single file keeps seeing the old file after the host replaces it, so a revoked secret
// would stay valid. A node warns of such a stale mount, but only for the files that are listed in SecretPaths.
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
