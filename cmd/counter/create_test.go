package main

import (
	"net"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/raft"
	"dbdb/raft/node"
	"dbdb/raft/wal"
	"dbdb/rpc"
	"dbdb/tests/simnet"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
)

var threeServers = []raft.Member{member(1), member(2), member(3)}

// startInFolder starts a server in the current folder as main does, and stops it as soon as it runs.
func startInFolder(number int, members []raft.Member) error {
	port, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	defer port.Close()
	if err := createClusterOnce(members); err != nil {
		return err
	}
	network := simnet.New(1) // The server's calls must not reach the real network.
	defer network.Close()
	m := machine{disk: wal.OS{}, port: port, rpc: rpc.Options{Dial: network.Start(simnet.Host(number)).Dial}}
	return run(m, member(number).ID, func(*node.Node, *counter) error { return nil })
}

func storedName(t *testing.T, directory string) string {
	found, err := wal.Inspect(directory)
	require.NoError(t, err)
	return found.Identity.Cluster
}

func TestFirstStartsAtTheSameMomentCreateOneCluster(t *testing.T) {
	t.Chdir(t.TempDir())

	var starts errgroup.Group
	for number := 1; number <= 3; number++ {
		starts.Go(func() error { return startInFolder(number, threeServers) })
	}

	require.NoError(t, starts.Wait())
	require.Equal(t, storedName(t, "server1"), storedName(t, "server2"))
	require.Equal(t, storedName(t, "server1"), storedName(t, "server3"))
}

func TestServerThatLostItsDirectoryDoesNotStart(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, startInFolder(1, threeServers))
	require.NoError(t, os.RemoveAll("server1"))

	require.ErrorContains(t, startInFolder(1, threeServers), "server1 has no data")
	require.ErrorContains(t, startInFolder(1, threeServers), "server1 has no data", "at the second attempt")
	require.NoError(t, startInFolder(2, threeServers))
}

func TestLongerListCreatesNoSecondCluster(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, startInFolder(1, threeServers[:1]))

	require.ErrorContains(t, startInFolder(2, threeServers), "server2 has no data")
}

func TestShorterListCreatesNoSecondCluster(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, startInFolder(1, threeServers))
	require.NoError(t, os.RemoveAll("server1"))

	require.ErrorContains(t, startInFolder(1, threeServers[:1]), "server1 has no data")
}

func TestEachCreationHasANewName(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, createCluster(threeServers))
	first := storedName(t, "server1")

	t.Chdir(t.TempDir())
	require.NoError(t, createCluster(threeServers))

	require.NotEqual(t, first, storedName(t, "server1"))
}

func TestClustersWithDifferentNamesStayApart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := simnet.New(1)
		defer network.Close()
		ours := newCluster(t, "ours", 3)[:2]
		for _, s := range ours {
			s.start(t, network)
		}
		// The other cluster's server3 has the ID and the address of our server3.
		theirs := newCluster(t, "theirs", 3)[2]
		theirs.start(t, network)

		_, err := awaitLeader(t, ours).Apply(t.Context(), nil)
		require.NoError(t, err)
		time.Sleep(time.Second)

		require.Zero(t, theirs.counter.Load())
	})
}

func TestDirectoryKeepsItsCluster(t *testing.T) {
	s := newServer(t, 1, "ours", threeServers)

	err := createDirectory(s.disk.Mount(), member(1).ID, "theirs", nil)

	require.ErrorContains(t, err, "server1 already belongs to a cluster")
}

func TestNewMemberNeedsAValidClusterName(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, cluster := range []string{"", strings.Repeat("x", rpc.MaxClusterBytes+1)} {
		require.ErrorContains(t, createDirectory(wal.OS{}, member(1).ID, cluster, nil), "the cluster's name")
	}
}
