package preinstall_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"dbdb/cmd/dbdb/internal/apptest"
	"dbdb/cmd/dbdb/internal/tokens"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests that the Debian package refuses an upgrade after which a running node would not start.

// service is the systemd service of a node.
type service struct {
	conf    string   // the content of dbdb.conf
	flags   []string // the arguments of its process
	stopped bool
}

// upgrade runs the package's preinstall script with a stub of systemctl.
func (s service) upgrade(t *testing.T) (output string, err error) {
	if runtime.GOOS != "linux" {
		t.Skip("the package is for Debian")
	}
	// This shell stands for the node. It runs the script as its child, and passes on its own process ID.
	const node = `PID=${PID:-$$} sh ./preinstall upgrade; exit $?`
	stubs := t.TempDir()
	systemctl := fmt.Sprintf(`#!/bin/sh
		case $3 in
		MainPID) echo "$PID" ;;
		Environment) echo 'DBDB_BIND=0.0.0.0 "DBDB_DATA_DIR=/my data"' ;;
		EnvironmentFiles) echo "%s (ignore_errors=no)" ;;
		esac`, testkit.TempFile(t, "dbdb.conf", s.conf))
	require.NoError(t, os.WriteFile(filepath.Join(stubs, "systemctl"), []byte(systemctl), 0o700))

	cmd := exec.Command("sh", append([]string{"-c", node, "dbdb"}, s.flags...)...)
	cmd.Env = []string{"PATH=" + stubs + ":" + os.Getenv("PATH")}
	if s.stopped {
		cmd.Env = append(cmd.Env, "PID=0")
	}
	combined, err := cmd.CombinedOutput()
	return string(combined), err
}

const firstToken, laterToken = "4f1c9a7e4f1c9a7e", "7c41d07c41d07c41"

func TestPackageRefusesToUpgradeWithALaterTokenAlone(t *testing.T) {
	valid := apptest.WriteKey(t)
	invalid := testkit.TempFile(t, "my tokens", firstToken+"\n\n"+laterToken+"\n")
	for name, s := range map[string]service{
		"a variable":       {conf: " DBDB_TOKEN_FILE = \"" + invalid + "\"\r\n"},
		"the last setting": {conf: "DBDB_TOKEN_FILE=" + valid + "\nDBDB_TOKEN_FILE=" + invalid},
		"a flag wins":      {conf: "DBDB_TOKEN_FILE=" + valid, flags: []string{"--bootstrap", "--token-file", invalid}},
		"a flag with =":    {flags: []string{"--token-file=" + invalid, "--bootstrap"}},
	} {
		output, err := s.upgrade(t)

		assert.Error(t, err, name)
		assert.Contains(t, output, invalid+":\n  line 3\n", name)
		assert.NotContains(t, output, laterToken, name)
	}
}

func TestPackageUpgradesANodeThatReadsNoInvalidTokenFile(t *testing.T) {
	setting := "DBDB_TOKEN_FILE=" + testkit.TempFile(t, "tokens", firstToken+"\n"+laterToken+"\n")
	for name, s := range map[string]service{
		"no token file": {conf: "#" + setting},
		"a flag wins":   {conf: setting, flags: []string{"--token-file", apptest.WriteKey(t)}},
		"stopped":       {conf: setting, stopped: true},
	} {
		output, err := s.upgrade(t)

		assert.NoError(t, err, name)
		assert.Empty(t, output, name)
	}
}

// The running release accepts each of these files, unless it lacks the word "full".
func TestPackageJudgesATokenFileAsTheNodeDoes(t *testing.T) {
	const head = firstToken + "\n"
	texts := []string{
		"\ufeff# operators\r\n\r\n" + firstToken + " # since May\r\n",
		"# operators\r" + firstToken + "\r" + laterToken + "\r",
		firstToken + " read:a/\n" + laterToken,
		head + firstToken,
		head + "\ufeff# next file\n" + laterToken + " read:a/ #write:a/",
		head + laterToken + " full",
		head + laterToken + " # read-only dashboard",
		head + "production-cluster-1",
		"10000000000000000000001\n10000000000000000000002", // These are equal as floating-point numbers.
	}
	for _, space := range "\t\v\f\u0085\u00a0\u1680\u2000\u200a\u2028\u2029\u202f\u205f\u3000" {
		texts = append(texts, head+laterToken+string(space)+"read:a/")
	}
	for _, text := range texts {
		path := testkit.TempFile(t, "tokens", text)
		_, nodeErr := tokens.OpenStrict(path)

		output, err := service{conf: "DBDB_TOKEN_FILE=" + path}.upgrade(t)

		assert.Equal(t, nodeErr == nil, err == nil, "%q: %s", text, output)
	}
}
