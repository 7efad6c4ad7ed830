package main

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/raft"
	"dbdb/raft/node"
	"dbdb/rpc"
	"dbdb/tests/simdisk"
	"dbdb/tests/simnet"

	"github.com/stretchr/testify/require"
)

// You can copy this test. It shows two things:
//
//   - To add a member, create a directory with a new ID, the cluster's name and no founders, and start the server.
//     Each server logs that name at its start. Then call AddLearner on the leader's node. The server gets its vote once
//     it has caught up. A server that has lost its disk must also join under a new ID; first remove its old ID with
//     RemoveServer.
//   - To test under faults, run inside synctest.Test, which has virtual time. Open the write-ahead log on a disk of
//     package simdisk, and let package rpc listen and dial on a network of package simnet. For a power loss, call
//     simnet's PowerOff and simdisk's Crash. To cut or slow links, use Network.Links.
func TestCountSurvivesPowerLossAndReachesANewMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := simnet.New(1)
		defer network.Close()
		servers := newCluster(t, "ours", 3)
		for _, s := range servers {
			s.start(t, network)
		}
		_, err := awaitLeader(t, servers).Apply(t.Context(), nil)
		require.NoError(t, err)

		// One server will restart from a snapshot, and the others from their logs.
		awaitLeader(t, servers).TakeSnapshot()
		time.Sleep(time.Second)
		for _, s := range servers {
			s.process.PowerOff()
			s.disk.Crash(simdisk.LoseUnsynced)
			s.start(t, network)
		}

		// A new member starts with the cluster's name, and without founders. The leader promotes it once it has caught up.
		newcomer := newServer(t, 4, "ours", nil)
		newcomer.start(t, network)
		leader := awaitLeader(t, servers)
		require.NoError(t, leader.AddLearner(t.Context(), member(4)))
		time.Sleep(time.Second)
		require.True(t, leader.Status().Configuration.IsVoter(member(4).ID), "the learner was not promoted")

		for _, s := range append(servers, newcomer) {
			require.NoError(t, s.node.Read(t.Context()))
			require.EqualValues(t, 1, s.counter.Load(), "the count of server %d", s.number)
		}
	})
}

// server keeps its number and its disk across restarts.
type server struct {
	number  int
	disk    *simdisk.Device
	process *simnet.Process
	node    *node.Node
	counter *counter
}

// newCluster does the work of createCluster, with a simulated disk for each founder.
func newCluster(t *testing.T, cluster string, size int) []*server {
	var founders []raft.Member
	for number := 1; number <= size; number++ {
		founders = append(founders, member(number))
	}
	var servers []*server
	for number := 1; number <= size; number++ {
		servers = append(servers, newServer(t, number, cluster, founders))
	}
	return servers
}

// newServer returns a server that has its directory, and has not started yet.
func newServer(t *testing.T, number int, cluster string, founders []raft.Member) *server {
	random := rand.New(rand.NewPCG(1, uint64(number)))
	disk := simdisk.NewDevice(random, time.Millisecond)
	require.NoError(t, createDirectory(disk.Mount(), member(number).ID, cluster, founders))
	return &server{number: number, disk: disk}
}

func member(number int) raft.Member {
	host := simnet.Host(number).String()
	return raft.Member{ID: raft.NodeID(fmt.Sprint("server", number)), RaftAddr: host + ":2221", HTTPAddr: host + ":8221"}
}

func (s *server) start(t *testing.T, network *simnet.Network) {
	self := member(s.number)
	s.process = network.Start(simnet.Host(s.number))
	port, err := s.process.Listen(self.RaftAddr)
	require.NoError(t, err)
	m := machine{disk: s.disk.Mount(), port: port, rpc: rpc.Options{Dial: s.process.Dial}}
	results := make(chan error, 2) // nil once the server runs, and then the result of run
	go func() {
		results <- run(m, self.ID, func(n *node.Node, c *counter) error {
			s.node, s.counter = n, c
			results <- nil
			<-t.Context().Done()
			return nil
		})
	}()
	require.NoError(t, <-results)
	t.Cleanup(func() { <-results })
}

func awaitLeader(t *testing.T, servers []*server) *node.Node {
	time.Sleep(10 * time.Second) // of virtual time
	for _, s := range servers {
		if s.node.Status().State == raft.Leader {
			return s.node
		}
	}
	t.Fatal("no leader was elected")
	return nil
}
