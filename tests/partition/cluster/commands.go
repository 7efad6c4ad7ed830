package cluster

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"dbdb/tests/partition/history"
	"dbdb/tests/testkit/gotool"

	"github.com/stretchr/testify/require"
)

// This file prepares what the backend with real processes runs: the dbdb binary, and the command line of each node.

// binaryVariable is the environment variable that holds the path of the dbdb binary. The binary is built before the
// test reruns itself in namespaces, and the rerun inherits the variable.
const binaryVariable = "PARTITION_TEST_BINARY"

// BuildBinary builds the dbdb binary that NewProcesses runs. Call it before RerunInNamespaces.
func BuildBinary(t *testing.T) {
	binary := filepath.Join(t.TempDir(), "dbdb")
	out, err := gotool.BuildLikeMake(t.Context(), binary, "dbdb/cmd/dbdb").CombinedOutput()
	require.NoError(t, err, "%s", out)
	t.Setenv(binaryVariable, binary)
}

// NodeCommand returns a command that runs a program as a node, in the network namespace that NewProcesses has created
// for that node. The program gets the node's name, IP address and ports, and then the given flags.
func NodeCommand(node int, program string, flags ...string) *exec.Cmd {
	name := history.NodeName(node) // The namespace has the same name as its node.
	args := []string{
		"netns", "exec", name, program, // "ip netns exec" runs the program in the namespace.
		"--node-id", name,
		"--bind", nodeIP(node),
		"--raft-port", strconv.Itoa(raftPort),
		"--http-port", strconv.Itoa(httpPort),
	}
	args = append(args, flags...)
	cmd := exec.Command("ip", args...)
	// Only the test can reach the namespace. Unlike a flag, a variable does not bother the judge's other programs.
	cmd.Env = append(cmd.Environ(), "DBDB_INSECURE=true")
	return cmd
}

// All nodes listen on the same ports, because each has an IP address of its own.
const (
	raftPort = 2221
	httpPort = 8221
)

// nodeIP returns the address of a node inside its namespace. Each node has its own /24 subnet, in which the address
// that ends in 1 belongs to the router (see network_linux.go).
func nodeIP(node int) string { return fmt.Sprintf("10.77.%d.2", node+1) }
