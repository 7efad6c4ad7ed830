package e2e

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests make run and make stop on a machine that several people share.

// user has a folder, and a value of DBDB_HTTP_PORT.
type user struct {
	t    *testing.T
	dir  string
	port int
}

func newUser(t *testing.T) user {
	readSources()
	return user{t: t, dir: t.TempDir(), port: firstOfSixPorts()}
}

// firstOfSixPorts reserves the six consecutive ports that make run needs.
func firstOfSixPorts() int {
	for {
		free := freePorts(6)
		if free[5] == free[0]+5 {
			return free[0]
		}
	}
}

func scriptPath(t *testing.T, name string) string {
	path, err := filepath.Abs("../../cmd/dbdb/scripts/" + name)
	require.NoError(t, err)
	return path
}

func (u user) command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(name, args...)
	cmd.Dir = u.dir
	cmd.Env = append(cmd.Environ(), fmt.Sprint("DBDB_HTTP_PORT=", u.port))
	return cmd
}

func (u user) makeRun() *exec.Cmd {
	return u.command("bash", scriptPath(u.t, "run.sh"), binary, "data")
}

func (u user) makeStop() string {
	return testkit.Run(u.t, u.command("bash", scriptPath(u.t, "stop.sh")))
}

func (u user) dbdb(args ...string) string { return testkit.Run(u.t, u.command(binary, args...)) }

// launch starts make run, and returns the log of its nodes.
func (u user) launch() *testkit.Buffer {
	needsFastMachine(u.t)
	var log testkit.Buffer
	cmd := u.makeRun()
	cmd.Stderr = &log
	require.NoError(u.t, cmd.Start())
	u.t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM) // make stop may have ended it.
		assert.NoError(u.t, cmd.Wait(), log.String())
	})
	return &log
}

// startCluster starts make run, waits until three nodes serve from wantPort upward, and returns their log.
func (u user) startCluster(wantPort int) *testkit.Buffer {
	log := u.launch()
	for k := range 3 {
		testkit.Eventually(u.t, "a node is ready", func() bool {
			status, _, _ := fetch("GET", fmt.Sprintf("http://localhost:%d/readyz", wantPort+k), "")
			return status == 200
		})
	}
	return log
}

func TestTwoUsersEachRunACluster(t *testing.T) {
	first, second := newUser(t), newUser(t)
	first.startCluster(first.port)
	second.startCluster(second.port)

	first.dbdb("set", "hello", "first")
	second.dbdb("set", "hello", "second")
	second.makeStop()

	assert.False(t, accepts(fmt.Sprint("localhost:", second.port)))
	assert.Contains(t, first.dbdb("get", "hello"), "first")
}

func TestExistingClusterKeepsItsPorts(t *testing.T) {
	u := newUser(t)
	original := u.port
	u.startCluster(original)
	u.makeStop()

	u.port = firstOfSixPorts()
	log := u.startCluster(original)

	assert.Contains(t, log.String(), fmt.Sprint("export DBDB_HTTP_PORT=", original))
}

func TestMakeRunJoinsANodeThatWasRestartedByHand(t *testing.T) {
	u := newUser(t)
	u.startCluster(u.port)
	u.makeStop()
	byHand := u.command(binary, "--data-dir", "data/node1", "--node-id", "node1", "--raft-port", strconv.Itoa(u.port+3))
	require.NoError(t, byHand.Start())
	t.Cleanup(func() {
		assert.NoError(t, byHand.Process.Signal(syscall.SIGTERM))
		assert.NoError(t, byHand.Wait())
	})
	testkit.Eventually(t, "node1 listens", func() bool { return accepts(fmt.Sprint("localhost:", u.port)) })

	u.startCluster(u.port)

	u.dbdb("set", "hello", "world")
}

// The data of node2 and node3 is unusable, so they exit. They might have had the keys, which node1 has lost.
func TestEmptyNodeOfMakeRunWaitsForItsPeers(t *testing.T) {
	u := newUser(t)
	for _, name := range []string{"node2", "node3"} {
		require.NoError(t, os.MkdirAll(filepath.Join(u.dir, "data", name), 0o700))
		testkit.WriteFile(t, filepath.Join(u.dir, "data", name, "identity.json"), "damaged")
	}
	testkit.WriteFile(t, filepath.Join(u.dir, "data/http-port"), strconv.Itoa(u.port))

	log := u.launch()

	testkit.Eventually(t, "node1 waits", func() bool { return strings.Contains(log.String(), "node1 is waiting for --peers") })
}

// The tour freezes a node, and restarts one by hand. The script of make run does not know such a node.
func TestMakeStopEndsAFrozenNodeThatWasStartedByHand(t *testing.T) {
	u := newUser(t)
	byHand := u.startByHand()
	require.NoError(t, byHand.Process.Signal(syscall.SIGSTOP))

	require.NotContains(t, u.makeStop(), "nothing to stop")

	assert.NoError(t, byHand.Wait())
}

// Small containers have no ps.
func TestMakeStopWaitsForANodeWithoutPs(t *testing.T) {
	u := newUser(t)
	u.startByHand()
	// A request without its body keeps the node running for some seconds after the signal.
	upload, err := net.Dial("tcp", fmt.Sprint("localhost:", u.port))
	require.NoError(t, err)
	defer upload.Close()
	_, err = fmt.Fprint(upload, "PUT /v1/kv/x HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\nExpect: 100-continue\r\n\r\n")
	require.NoError(t, err)
	_, err = upload.Read(make([]byte, 1)) // The node has begun to handle the request.
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(u.dir, "ps"), []byte("#!/bin/sh\nexit 127\n"), 0o755))
	stop := u.command("bash", scriptPath(t, "stop.sh"))
	stop.Env = append(stop.Env, "PATH="+u.dir+":"+os.Getenv("PATH"))

	testkit.Run(t, stop)

	assert.Contains(t, u.makeStop(), "nothing to stop")
}

// startByHand starts a cluster of one node without make run, and waits until the node is ready.
func (u user) startByHand() *exec.Cmd {
	t := u.t
	needsFastMachine(t)
	byHand := u.command(binary, "--node-id", "node1", "--raft-port", strconv.Itoa(u.port+3), "--bootstrap")
	require.NoError(t, byHand.Start())
	t.Cleanup(func() {
		_ = byHand.Process.Kill() // The node has exited already, unless the test failed.
		_ = byHand.Wait()
	})
	testkit.Eventually(t, "node1 is ready", func() bool {
		status, _, _ := fetch("GET", fmt.Sprintf("http://localhost:%d/readyz", u.port), "")
		return status == 200
	})
	return byHand
}

// Such data comes from nodes that were started by hand.
func TestDataWithoutAStoredPortKeepsTheDefaultPorts(t *testing.T) {
	const line = `mkdir -p data/node2; source "$0"; choose_ports data; echo "${http_ports[*]} ${raft_ports[*]}"`
	output := testkit.Run(t, newUser(t).command("bash", "-ec", line, scriptPath(t, "ports.sh")))
	assert.Contains(t, output, "\n8221 8222 8223 2221 2222 2223\n")
}

// Copied files stand in for process IDs that the system has reused for somebody else's nodes.
func TestMakeStopSparesTheNodesOfOthers(t *testing.T) {
	first, second := newUser(t), newUser(t)
	first.startCluster(first.port)
	require.NoError(t, os.MkdirAll(filepath.Join(second.dir, "data/node1"), 0o700))
	for _, file := range []string{"data/run.pid", "data/node1/LOCK"} {
		testkit.WriteFile(t, filepath.Join(second.dir, file), testkit.ReadFile(t, filepath.Join(first.dir, file)))
	}

	assert.Equal(t, "nothing to stop\n", second.makeStop())
	first.dbdb("set", "hello", "world")
}

func TestMakeRunStartsNothingIfAPortIsInUse(t *testing.T) {
	for offset := range 6 {
		u := newUser(t)
		taken := strconv.Itoa(u.port + offset)
		listener, err := net.Listen("tcp", "localhost:"+taken)
		require.NoError(t, err)
		defer listener.Close()

		output, err := u.makeRun().CombinedOutput()

		assert.Error(t, err)
		assert.Regexp(t, "(?s)Port "+taken+" is in use.*export DBDB_HTTP_PORT=", string(output))
		assert.NoDirExists(t, filepath.Join(u.dir, "data"))
	}
}

func TestMakeRunRejectsAnInvalidPort(t *testing.T) {
	for _, port := range []string{"http", "-1", "1023", "65531", "09221", "9221+1"} {
		cmd := newUser(t).makeRun()
		cmd.Env = append(cmd.Env, "DBDB_HTTP_PORT="+port)

		output, err := cmd.CombinedOutput()

		assert.Error(t, err)
		assert.Contains(t, string(output), "DBDB_HTTP_PORT is "+port)
		assert.NoDirExists(t, filepath.Join(cmd.Dir, "data"))
	}
}
