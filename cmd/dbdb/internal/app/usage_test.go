package main

import (
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"dbdb/cmd/dbdb/internal/cli"
	"dbdb/cmd/dbdb/internal/server"
	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests how a node parses its flags and environment variables.

// runOnce runs a command line that ends by itself, on the real machine.
func runOnce(t *testing.T, env []string, args ...string) (code int, stdout, stderr string) {
	return realMachine(t).runOnce(env, args...)
}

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
			code, stdout, stderr := runOnce(t, nil, tc.flag+"="+value)
			assert.Equal(t, exitUsage, code)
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
		code, stdout, stderr := runOnce(t, nil, strings.Fields(args)...)
		assert.Equal(t, exitUsage, code)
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
		code, _, stderr := runOnce(t, nil, strings.Fields(args)...)
		assert.Equal(t, exitUsage, code)
		assert.Equal(t, "dbdb: missing required flags: "+missing+"\nrun 'dbdb --help'\n", stderr)
	}
	requireEmptyDirectory(t)
}

func TestHelpListsEveryFlagOnStdout(t *testing.T) {
	for _, args := range [][]string{{"--help"}, {"-h"}, {"-help"}, {"--node-id", "n", "--help"}} {
		code, stdout, stderr := runOnce(t, nil, args...)
		assert.Equal(t, 0, code)
		assert.Empty(t, stderr)
		for _, spec := range new(options).specs() {
			assert.Contains(t, stdout, "  --"+spec.Name+" ")
		}
		assert.NotRegexp(t, `(?m)^\s+-[a-z]`, stdout, "a flag is shown with one dash")
	}
}

func TestVersionGoesToStdout(t *testing.T) {
	code, stdout, stderr := runOnce(t, nil, "--version")

	assert.Equal(t, 0, code)
	assert.Empty(t, stderr)
	want := fmt.Sprintf(`^dbdb .*go1\.\d+.*\nIt works in clusters of version 6 to %d\.\n$`, raft.MaxVersion())
	assert.Regexp(t, want, stdout)
}

func TestFlagHasFourForms(t *testing.T) {
	for _, args := range []string{
		"--node-id node1 --raft-port 2221 --http-port 8221 --bootstrap",
		"-node-id node1 -raft-port 2221 -http-port 8221 -bootstrap",
		"--node-id=node1 --raft-port=2221 --http-port=8221 --bootstrap=true",
		"-node-id=node1 -raft-port=2221 -http-port=8221 -bootstrap=1",
	} {
		o, err := parseOptions(strings.Fields(args), nil)
		require.NoError(t, err)
		assert.Equal(t, options{
			Config: server.Config{
				NodeID: "node1", RaftPort: 2221, HTTPPort: 8221, Bootstrap: true, DataDir: "./data/node1",
				TuneGC: true,
			},
			logFormat: "text",
		}, o)
	}
}

func TestJoinAddressMayBeURLOrList(t *testing.T) {
	for arg, want := range map[string][]string{
		"localhost:8221":                      {"localhost:8221"},
		"http://localhost:8221":               {"localhost:8221"},
		"http://localhost:8221/":              {"localhost:8221"},
		"node1:8221,http://node2:8222/":       {"node1:8221", "node2:8222"},
		"node1:8221, node2:8222":              {"node1:8221", "node2:8222"},
		"[::1]:8221":                          {"[::1]:8221"},
		"10.0.0.1:8221,db-1.example.com:8221": {"10.0.0.1:8221", "db-1.example.com:8221"},
	} {
		o, err := parseOptions([]string{"--node-id", "n", "--raft-port", "1", "--http-port", "2", "--join", arg}, nil)
		require.NoError(t, err, arg)
		assert.Equal(t, want, o.Join)
	}
}

func TestFlagsComeFromEnvironmentButCommandLineWins(t *testing.T) {
	env := cli.NewEnvironment([]string{
		"DBDB_NODE_ID=fromenv", "DBDB_RAFT_PORT=2222", "DBDB_HTTP_PORT=8222", "DBDB_JOIN=localhost:8221",
		"DBDB_DATA_DIR=/data", "DBDB_BIND=0.0.0.0", "DBDB_ADVERTISE_HOST=node2", "DBDB_JOIN_TIMEOUT=5s",
		"DBDB_INSECURE=true",
		"DBDB_LOG_FORMAT=json", "DBDB_LOG_LEVEL=warn",
		"DBDB_BOOTSTRAP=", "DBDB_HTTP=localhost:1", "DBDB_TYPO=1", "PATH=/bin",
	})

	o, err := parseOptions([]string{"--node-id", "fromflag"}, env)
	require.NoError(t, err)
	assert.Equal(t, options{
		Config: server.Config{
			NodeID: "fromflag", RaftPort: 2222, HTTPPort: 8222, Join: []string{"localhost:8221"}, DataDir: "/data",
			Bind: "0.0.0.0", AdvertiseHost: "node2", JoinTimeout: 5 * time.Second, TuneGC: true,
		},
		insecure: true, logFormat: "json", logLevel: slog.LevelWarn, unknownEnv: []string{"DBDB_TYPO"},
	}, o)
}

func TestSnapshotSizeAndElectionTimeoutAcceptTheirBounds(t *testing.T) {
	cases := []struct {
		size, timeout string
		wantBytes     int
		wantTimeout   time.Duration
	}{
		{size: "4KiB", timeout: "200ms", wantBytes: 4 << 10, wantTimeout: 200 * time.Millisecond},
		{size: "16MiB", timeout: "1h", wantBytes: 16 << 20, wantTimeout: time.Hour},
		{size: "", timeout: "", wantBytes: 0, wantTimeout: 0}, // An empty variable keeps the default.
	}
	for _, tc := range cases {
		env := cli.Environment{"DBDB_SNAPSHOT_AFTER": tc.size, "DBDB_ELECTION_TIMEOUT": tc.timeout}
		o, err := parseOptions(strings.Fields("--node-id n --raft-port 1 --http-port 2"), env)
		require.NoError(t, err)
		assert.Equal(t, tc.wantBytes, o.SnapshotBytes)
		assert.Equal(t, tc.wantTimeout, o.ElectionTimeout)
	}
}

func TestValueOutOfRangeWritesNothing(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, variable := range []string{"DBDB_SNAPSHOT_AFTER=1KiB", "DBDB_ELECTION_TIMEOUT=2h"} {
		code, _, _ := runOnce(t, []string{variable},
			strings.Fields("--node-id n --raft-port 1 --http-port 2 --bootstrap")...)
		assert.Equal(t, exitUsage, code)
	}
	requireEmptyDirectory(t)
}

func TestBadVariableIsNamed(t *testing.T) {
	for line, want := range map[string]string{
		"DBDB_RAFT_PORT=x":    `dbdb: invalid value "x" for DBDB_RAFT_PORT: it must be a number from 1 to 65535`,
		"DBDB_BOOTSTRAP=yes":  `dbdb: invalid value "yes" for DBDB_BOOTSTRAP: it must be true or false`,
		"DBDB_JOIN=localhost": `dbdb: invalid value "localhost" for DBDB_JOIN: "localhost" is not host:port, such as localhost:8221`,
	} {
		code, _, stderr := runOnce(t, []string{line}, "--node-id", "n", "--http-port", "2")
		assert.Equal(t, exitUsage, code)
		assert.Equal(t, want+"\n"+usageLine, stderr)
	}
}

func TestMisspelledVariableIsRefusedUnlessItsFlagIsGiven(t *testing.T) {
	env := cli.NewEnvironment([]string{"DBDB_DATADIR=/mnt/dbdb"})
	args := []string{"--node-id", "node1", "--raft-port", "2221", "--http-port", "8221"}

	_, err := parseOptions(args, env)
	assert.ErrorContains(t, err, "DBDB_DATADIR is set, but the variable for --data-dir is DBDB_DATA_DIR")

	_, err = parseOptions(append(args, "--data-dir", "/mnt/dbdb"), env)
	assert.NoError(t, err, "a script may use that name for a variable of its own")
}

func TestBootstrapExcludesJoinFromEnvironment(t *testing.T) {
	code, _, stderr := runOnce(t, []string{"DBDB_JOIN=localhost:8221"}, "--node-id", "n", "--raft-port", "1",
		"--http-port", "2", "--bootstrap")
	assert.Equal(t, exitUsage, code)
	assert.Contains(t, stderr, "cannot be used together")
}

func TestUnknownCommandListsCommands(t *testing.T) {
	code, _, stderr := runOnce(t, nil, "serve", "--node-id", "n")
	assert.Equal(t, exitUsage, code)
	assert.Regexp(t, `^dbdb: unknown command at position 1.* get, .* members remove, .* recover, .*\n.*dbdb --help`, stderr)
}

func TestHelpSaysWhatDbdbIsAndHasAWorkingExample(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, m *machine) {
		_, help, _ := m.runOnce(nil, "--help")
		assert.Regexp(t, `^dbdb is a .*\n\nusage: `, help)
		example := regexp.MustCompile(`\nExample: .*\n  dbdb (.*)\n  dbdb (.*)\n`).FindStringSubmatch(help)
		require.NotNil(t, example)
		start, write := strings.Fields(example[1]), strings.Fields(example[2])

		_, _, stderr := m.runOnce(nil, write...)
		assert.Contains(t, stderr, "connection refused; start a node (see 'dbdb --help')")

		node := m.newNode("node1")
		node.raftPort, node.httpPort = 2221, 8221
		node.start(start[6:]...).awaitReady()
		assert.Equal(t, strings.Fields("--node-id node1 --raft-port 2221 --http-port 8221"), start[:6])
		code, _, stderr := m.runOnce(nil, write...)
		assert.Zero(t, code, stderr)
	})
}

func TestEveryCommandHasHelp(t *testing.T) {
	_, all, _ := runOnce(t, nil, "--help")
	// The error for an unknown command lists the names of all commands.
	_, _, names := runOnce(t, nil, "no such command")
	_, names, _ = strings.Cut(names, "the commands are ")
	names, _, _ = strings.Cut(names, "\n")
	for name := range strings.SplitSeq(names, ", ") {
		assert.Contains(t, all, "\n  "+name+" ")
		for _, flag := range []string{"--help", "-h"} {
			code, stdout, stderr := runOnce(t, nil, append(strings.Fields(name), flag)...)
			assert.Zero(t, code)
			assert.Empty(t, stderr)
			usage, _, _ := strings.Cut(stdout, "\n")
			assert.True(t, strings.HasPrefix(usage+" ", "usage: dbdb "+name+" "), stdout)
			assert.Contains(t, stdout, "--help")
		}
	}
}

// For a Service named dbdb-http, Kubernetes sets DBDB_HTTP_PORT and similar variables in every container of the
// namespace. The node must take them neither for flags nor for typos. Only DBDB_RAFTPORT is a typo here.
func TestVariablesOfKubernetesAreNotTheOperators(t *testing.T) {
	env := cli.NewEnvironment([]string{
		"DBDB_HTTP_PORT=tcp://10.96.0.7:8221", "DBDB_HTTP_SERVICE_HOST=10.96.0.7", "DBDB_HTTP_SERVICE_PORT=8221",
		"DBDB_HTTP_PORT_8221_TCP=tcp://10.96.0.7:8221", "DBDB_HTTP_PORT_8221_TCP_PORT=8221",
		"DBDB_RAFT_PORT=2221", "DBDB_RAFTPORT=1",
	})

	_, err := parseOptions([]string{"--node-id", "node1"}, env)
	assert.Regexp(t, `missing.* --http-port.* DBDB_HTTP_PORT=tcp://10.96.0.7:8221 .*Kubernetes`, err)

	o, err := parseOptions([]string{"--node-id", "node1", "--http-port", "8221"}, env)
	require.NoError(t, err)
	assert.Equal(t, []string{"DBDB_RAFTPORT"}, o.unknownEnv)
	assert.Regexp(t, `^DBDB_HTTP_PORT=tcp://10.96.0.7:8221 is ignored.*Kubernetes[^=]*$`, o.ignoredEnv())
}

func TestSuggestedFlagsAreQuoted(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.Rename(writeKey(t), "my tokens"))

	o, err := parseOptions(append(strings.Fields(nodeLine), "--token-file", "my tokens"), nil)

	require.NoError(t, err)
	assert.Equal(t, " --token-file 'my tokens'", o.NodeFlags)
}
