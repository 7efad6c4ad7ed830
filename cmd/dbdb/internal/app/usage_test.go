package app_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"dbdb/cmd/dbdb/internal/app"
	"dbdb/cmd/dbdb/internal/apptest"
	"dbdb/cmd/dbdb/internal/cli"
	"dbdb/raft"
	"dbdb/tests/testkit"
	"dbdb/tests/testkit/ports"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests what dbdb prints for a wrong command line or a request for help, and how it exits.

const usageLine = "usage: dbdb --node-id <id> --raft-port <port> --http-port <port> [--peers <addresses> | --bootstrap | --join <address>]\n"

func TestBadValueIsReportedWithTheFlag(t *testing.T) {
	cases := []struct {
		flag, problem string
		values        []string
	}{
		{"--node-id", "use 1 to 63 letters, digits, dots, dashes and underscores; the first is a letter or a digit",
			[]string{"../../etc", "", ".x", "a/b", "a\x00b", "node1\n", "--raft-port", strings.Repeat("n", 64)}},
		{"--raft-port", "it must be a number from 1 to 65535", []string{"0", "65536", "0x1F", "+1", "-1", "http"}},
		{"--bootstrap", "it must be true or false", []string{"maybe"}},
		{"--data-dir", "it is empty", []string{""}},
		{"--join-timeout", "it must be a positive duration, such as 60s", []string{"60", "-1s"}},
		{
			"--snapshot-after",
			"it must be a size from 4KiB to 16MiB, such as 64KiB",
			[]string{"4095B", "4kB", "16777217B", "4096", "-4KiB", "off", ""},
		},
		{
			"--election-timeout",
			"it must be a duration from 200ms to 1h, such as 2s",
			[]string{"199ms", "1h1ms", "0", "-1s", "500", ""},
		},
		{"--log-format", "use text or json", []string{"xml"}},
		{"--log-level", "use debug, info, warn or error", []string{"loud"}},
		{"--bind", `"a:1" is not a valid hostname`, []string{"a:1"}},
		{"--bind", `"[::]" has brackets, which are only for an address with a port: write ::`, []string{"[::]"}},
		{"--join", "an IPv6 address needs brackets before its port: write [fd00::1]:8221", []string{"fd00::1:8221"}},
		{
			"--page-host",
			`"a b" is not a hostname such as kv.example.com or kv.example.com:8080`,
			[]string{"kv.example.com, a b"},
		},
		{"--page-host", `"http://x" is not a hostname such as kv.example.com or kv.example.com:8080`, []string{"http://x"}},
		{"--overrule", "give at least the first 8 digits of the cluster's ID, as the halted node's message does", []string{"3f2a", "3f2a…", "true", ""}},
		{"--moved-from", `"node1" is not host:port`, []string{"node1"}},
		{"--stop-delay", "it must be a duration, such as 10s", []string{"10", "-1s"}},
		{"--advertise-host", `"http://x" is not a valid hostname`, []string{"http://x"}},
		{"--join", `"localhost" is not host:port, such as localhost:8221`, []string{"localhost"}},
		{"--join", `write host:port without https://, and use --tls-ca for HTTPS`, []string{"https://localhost:8221"}},
		{"--join", `"" is not host:port, such as localhost:8221`, []string{"localhost:8221,"}},
		{"--join", `"" is not a valid hostname, such as localhost:8221`, []string{":8221"}},
		{"--join", `"localhost:0" has no port between 1 and 65535, such as localhost:8221`, []string{"localhost:0"}},
		{
			"--join",
			`"localhost:8221/apply" has no port between 1 and 65535, such as localhost:8221`,
			[]string{"http://localhost:8221/apply"},
		},
	}
	for _, tc := range cases {
		for _, value := range tc.values {
			code, stdout, stderr := apptest.RunOnce(t, nil, tc.flag+"="+value)
			assert.Equal(t, app.ExitUsage, code)
			assert.Empty(t, stdout)
			want := fmt.Sprintf("dbdb: invalid value %q for %s: %s\n", value, tc.flag, tc.problem)
			assert.Equal(t, want+usageLine, stderr)
		}
	}
}

func TestWrongCommandLineIsExplained(t *testing.T) {
	good := "--node-id node1 --raft-port 2221 --http-port 8221"
	for args, want := range map[string]string{
		"--node-id n --raft-port 2221 --http-port 2221": "--raft-port and --http-port must differ; both are 2221",
		good + " --bootstrap --join localhost:8222": "--bootstrap and --join cannot be used together " +
			"(bootstrap starts a new cluster, join enters an existing one)",
		good + " --bootstrap true":    `unexpected argument at position 8 (write --bootstrap, or --bootstrap=true)`,
		"--bootstrap true --join x":   `unexpected argument at position 2 (write --bootstrap, or --bootstrap=true)`,
		good + " --tls-cert cert.pem": "--tls-cert and --tls-key must be used together",
		good + " --tls-key key.pem":   "--tls-cert and --tls-key must be used together",
		good + " extra":               `unexpected argument at position 7`,
		good + " -":                   `unexpected argument at position 7`,
		good + " --":                  `unexpected argument at position 7`,
		good + " --node-id node1":     "--node-id is given twice",
		good + " -http-port=8221":     "--http-port is given twice",
		"--node":                      "unknown flag --node",
		"-x=1":                        "unknown flag -x",
		"--=1":                        `unexpected argument at position 1`,
		"--node-id":                   "--node-id needs a value: --node-id <id>",

		// An unset shell variable leaves a flag without its value.
		"--data-dir --token-file=tokens": "--data-dir needs a value: --data-dir <path>",
		"--data-dir -bootstrap":          "--data-dir needs a value: --data-dir <path>",
		"--data-dir --unknown extra":     `unexpected argument at position 3`, // A node has no such flag, so it is a value.
	} {
		code, stdout, stderr := apptest.RunOnce(t, nil, strings.Fields(args)...)
		assert.Equal(t, app.ExitUsage, code)
		assert.Empty(t, stdout)
		assert.Equal(t, "dbdb: "+want+"\n"+usageLine, stderr)
	}
}

func requireEmptyDirectory(t *testing.T) {
	names, err := os.ReadDir(".")
	require.NoError(t, err)
	assert.Empty(t, names)
}

func TestAllMissingFlagsAreNamedAtOnce(t *testing.T) {
	t.Chdir(t.TempDir())
	for args, missing := range map[string]string{
		"":                             "--node-id, --raft-port, --http-port",
		"--bootstrap --raft-port 2221": "--node-id, --http-port",
		"--join a:1 --node-id n":       "--raft-port, --http-port",
		"--node-id n --http-port 8221": "--raft-port",
		"--raft-port 1 --http-port 2":  "--node-id",
	} {
		code, _, stderr := apptest.RunOnce(t, nil, strings.Fields(args)...)
		assert.Equal(t, app.ExitUsage, code)
		assert.Equal(t, "dbdb: missing required flags: "+missing+"\nrun 'dbdb --help'\n", stderr)
	}
	requireEmptyDirectory(t)
}

func TestHelpListsEveryFlagOnStdout(t *testing.T) {
	for _, args := range [][]string{{"--help"}, {"-h"}, {"-help"}, {"--node-id", "n", "--help"}} {
		code, stdout, stderr := apptest.RunOnce(t, nil, args...)
		assert.Equal(t, 0, code)
		assert.Empty(t, stderr)
		for _, spec := range app.NodeFlags {
			assert.Contains(t, stdout, "  --"+spec.Name+" ")
		}
		assert.NotRegexp(t, `(?m)^\s+-[a-z]`, stdout, "a flag is shown with one dash")
	}
}

func TestVersionGoesToStdout(t *testing.T) {
	code, stdout, stderr := apptest.RunOnce(t, nil, "--version")

	assert.Equal(t, 0, code)
	assert.Empty(t, stderr)
	want := fmt.Sprintf(`^dbdb .*go1\.\d+.*\nIt works in clusters of version 9 to %d\.\n$`, raft.MaxVersion())
	assert.Regexp(t, want, stdout)
}

func TestValueOutOfRangeWritesNothing(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, variable := range []string{"DBDB_SNAPSHOT_AFTER=1KiB", "DBDB_ELECTION_TIMEOUT=2h"} {
		code, _, _ := apptest.RunOnce(t, []string{variable},
			strings.Fields("--node-id n --raft-port 1 --http-port 2 --bootstrap")...)
		assert.Equal(t, app.ExitUsage, code)
	}
	requireEmptyDirectory(t)
}

func TestBadVariableIsNamed(t *testing.T) {
	for line, want := range map[string]string{
		"DBDB_RAFT_PORT=x":    `dbdb: invalid value "x" for DBDB_RAFT_PORT: it must be a number from 1 to 65535`,
		"DBDB_BOOTSTRAP=yes":  `dbdb: invalid value "yes" for DBDB_BOOTSTRAP: it must be true or false`,
		"DBDB_JOIN=localhost": `dbdb: invalid value "localhost" for DBDB_JOIN: "localhost" is not host:port, such as localhost:8221`,
	} {
		code, _, stderr := apptest.RunOnce(t, []string{line}, "--node-id", "n", "--http-port", "2")
		assert.Equal(t, app.ExitUsage, code)
		assert.Equal(t, want+"\n"+usageLine, stderr)
	}
}

func TestBootstrapExcludesJoinFromEnvironment(t *testing.T) {
	code, _, stderr := apptest.RunOnce(t, []string{"DBDB_JOIN=localhost:8221"}, "--node-id", "n", "--raft-port", "1",
		"--http-port", "2", "--bootstrap")
	assert.Equal(t, app.ExitUsage, code)
	assert.Contains(t, stderr, "cannot be used together")
}

func TestUnknownCommandListsCommands(t *testing.T) {
	code, _, stderr := apptest.RunOnce(t, nil, "serve", "--node-id", "n")
	assert.Equal(t, app.ExitUsage, code)
	assert.Regexp(t, `^dbdb: unknown command at position 1.* get, .* members remove, .* recover, .*\n.*dbdb --help`, stderr)
}

func TestHelpSaysWhatDbdbIsAndHasAWorkingExample(t *testing.T) {
	apptest.InVirtualTime(t, func(t *testing.T, m *apptest.Machine) {
		_, help, _ := m.RunOnce(nil, "--help")
		assert.Regexp(t, `^dbdb is a .*\n\nusage: `, help)
		example := regexp.MustCompile(`\nExample: .*\n  dbdb (.*)\n  dbdb (.*)\n`).FindStringSubmatch(help)
		require.NotNil(t, example)
		start, write := strings.Fields(example[1]), strings.Fields(example[2])

		_, _, stderr := m.RunOnce(nil, write...)
		assert.Contains(t, stderr, "connection refused; start a node (see 'dbdb --help')")

		node := m.NewNode("node1")
		node.RaftPort, node.HTTPPort = 2221, 8221
		node.Start(start[6:]...).AwaitReady()
		assert.Equal(t, strings.Fields("--node-id node1 --raft-port 2221 --http-port 8221"), start[:6])
		code, _, stderr := m.RunOnce(nil, write...)
		assert.Zero(t, code, stderr)
	})
}

func TestEveryCommandHasHelp(t *testing.T) {
	_, all, _ := apptest.RunOnce(t, nil, "--help")
	// The error for an unknown command lists the names of all commands.
	_, _, names := apptest.RunOnce(t, nil, "no such command")
	_, names, _ = strings.Cut(names, "the commands are ")
	names, _, _ = strings.Cut(names, "\n")
	for name := range strings.SplitSeq(names, ", ") {
		assert.Contains(t, all, "\n  "+name+" ")
		for _, flag := range []string{"--help", "-h"} {
			code, stdout, stderr := apptest.RunOnce(t, nil, append(strings.Fields(name), flag)...)
			assert.Zero(t, code)
			assert.Empty(t, stderr)
			usage, _, _ := strings.Cut(stdout, "\n")
			assert.True(t, strings.HasPrefix(usage+" ", "usage: dbdb "+name+" "), stdout)
			assert.Contains(t, stdout, "--help")
		}
	}
}

func TestSuggestedFlagsAreQuoted(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.Rename(apptest.WriteKey(t), "my tokens"))

	o, err := app.ParseOptions(append(strings.Fields(apptest.NodeLine), "--token-file", "my tokens"), nil)

	require.NoError(t, err)
	assert.Equal(t, " --token-file 'my tokens'", o.NodeFlags)
}

// A container that mounts a single file keeps seeing the old file after the host replaces it, so a revoked secret
// would stay valid. A node notices such a stale mount, but only for the files that are listed in SecretPaths.
func TestEverySecretFileIsCheckedForAStaleMount(t *testing.T) {
	cert, key := apptest.WriteCertificate(t, t.TempDir())
	paths := map[string]string{
		"--cluster-key": apptest.WriteKey(t),
		"--token-file":  apptest.WriteKey(t),
		"--tls-cert":    cert,
		"--tls-key":     key,
		"--tls-ca":      cert,
	}
	args := []string{"--node-id", "node1", "--raft-port", "2221", "--http-port", "8221"}
	for flag, path := range paths {
		args = append(args, flag, path)
	}

	o, err := app.ParseOptions(args, nil)

	require.NoError(t, err)
	assert.Equal(t, paths, o.SecretPaths)
}

// Scripts and service managers rely on these numbers.
func TestExitCodesKeepTheirNumbers(t *testing.T) {
	assert.Equal(t, 1, app.ExitFailure)
	assert.Equal(t, 2, app.ExitUsage)
	assert.Equal(t, 3, app.ExitData)
	assert.Equal(t, 4, app.ExitCorrupt)
	assert.Equal(t, 5, app.ExitListen)
}

func TestUnknownVariableIsReported(t *testing.T) {
	log := &testkit.Buffer{}
	ctx, cancel := context.WithCancel(t.Context())
	code := make(chan int, 1)
	env := []string{"DBDB_RAFTPORT=1", "DBDB_LOG_FORMAT=json", "DBDB_NODE_ID=node1", "DBDB_DATA_DIR=" + t.TempDir(),
		"DBDB_RAFT_PORT=" + strconv.Itoa(ports.Free()), "DBDB_HTTP_PORT=" + strconv.Itoa(ports.Free())}

	go func() { code <- app.Run(ctx, app.Network{}, nil, env, cli.Streams{Out: io.Discard, Err: log}) }()
	testkit.Eventually(t, "the node warns about DBDB_RAFTPORT", func() bool {
		return strings.Contains(log.String(),
			`"level":"WARN","msg":"unknown environment variable","node":"node1","name":"DBDB_RAFTPORT"`)
	})
	cancel()
	assert.Equal(t, 0, <-code)
}

func TestUnexpandedDataDirIsNotCreated(t *testing.T) {
	t.Chdir(t.TempDir())
	backup := testkit.TempFile(t, "all.jsonl", apptest.WholeBackup)
	for _, dir := range []string{"~/dbdb", "$HOME/dbdb", `"/data"`} {
		_, err := app.ParseOptions([]string{"--node-id=node1", "--raft-port=2221", "--http-port=8221", "--data-dir=" + dir}, nil)
		assert.ErrorContains(t, err, "was not expanded by a shell", dir)

		code, _, stderr := apptest.RunOnce(t, nil, "recover", "--from", backup, "--node-id=node1", "--data-dir="+dir, "--yes")
		assert.Equal(t, app.ExitUsage, code, dir)
		assert.Contains(t, stderr, "was not expanded by a shell", dir)
		assert.NoDirExists(t, dir)
	}
}

func TestUnexpandedDataDirThatHasDataIsUsedWithAWarning(t *testing.T) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		n := apptest.VirtualMachine(t).NewNode("node1").WithDataDir("./~/dbdb").Start("--bootstrap").AwaitReady()
		assert.NotContains(t, n.Log.String(), "was not expanded by a shell")
		n.ShutDown()

		n.WithDataDir("~/dbdb").Start().AwaitReady()

		assert.Contains(t, n.Log.String(), "was not expanded by a shell")
	})
}
