package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"dbdb/cmd/dbdb/internal/tokens"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests that the Debian package refuses an upgrade after which a running node would not start.

// service is a systemd service that listens on all interfaces.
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
	const node = `PID=${PID:-$$} sh package/preinstall upgrade; exit $?`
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

func TestPackageRefusesToUpgradeAnExposedNode(t *testing.T) {
	for name, s := range map[string]service{
		"no secrets":       {conf: "#DBDB_CLUSTER_KEY=key\n#DBDB_TOKEN_FILE=tokens\n"},
		"only tokens":      {conf: "DBDB_TOKEN_FILE=" + writeKey(t)},
		"no longer chosen": {conf: "DBDB_INSECURE=true\nDBDB_INSECURE=false\n"},
		"a flag wins":      {conf: "DBDB_BIND=localhost\n", flags: []string{"--bootstrap", "--bind", "::"}},
	} {
		output, err := s.upgrade(t)

		assert.Error(t, err, name)
		assert.Contains(t, output, "DBDB_INSECURE=true", name)
	}
}

func TestPackageUpgradesANodeThatWillStart(t *testing.T) {
	secret := writeKey(t)
	for name, s := range map[string]service{
		"both secrets": {conf: "DBDB_CLUSTER_KEY=" + secret + "\nDBDB_TOKEN_FILE=" + secret},
		"as flags":     {flags: []string{"--cluster-key", secret, "--token-file=" + secret}},
		"insecure":     {conf: " DBDB_INSECURE = \"true\"\r\n"},
		"on loopback":  {conf: "DBDB_BIND=127.0.0.1\n"},
		"stopped":      {stopped: true},
	} {
		output, err := s.upgrade(t)

		assert.NoError(t, err, name)
		assert.Empty(t, output, name)
	}
}

func TestPackageJudgesATokenFileAsTheNodeDoes(t *testing.T) {
	const token = "4f1c9a7e4f1c9a7e"
	for _, text := range []string{
		"\ufeff" + token + " # operators\r\n\r\n", "# apps\r" + token + " read:a/ #write:a/", "a.b_c~d-e+f/ghi1==",
		token[1:], strings.Repeat("a", 25), strings.Repeat("a", 26), strings.Repeat("-", 26),
		token + "\n[team-1-applications]", token + " # Read:a/", token + " # not read:a/", "# " + token,
	} {
		path := testkit.TempFile(t, "tokens", text)
		_, nodeErr := tokens.OpenStrict(path)

		output, err := service{conf: "DBDB_INSECURE=true\nDBDB_TOKEN_FILE=" + path}.upgrade(t)

		assert.Equal(t, nodeErr == nil, err == nil, "%q: %s", text, output)
		assert.NotContains(t, output, token[1:])
	}
}
