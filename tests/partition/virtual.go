package partition

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"time"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/tests/simdisk"
	"dbdb/tests/simnet"
	"dbdb/tests/study/timeline"
)

// Node k is on host k+1. The hosts below are numbered after the nodes of the largest cluster.
const (
	otherClusterHost = 10 + iota
	newcomerHost
	strangerHost
	successorHost
	unusedHost
	balancerHost
	gatewayHost
	fullNodeHost
	takeoverHost
	clientHost
)

var (
	balancerAddr = hostAddr(balancerHost) // nothing listens there: a clientLink routes its connections
	gatewayAddr  = hostAddr(gatewayHost)
	fullNodeAddr = hostAddr(fullNodeHost)
	strangerAddr = hostAddr(takeoverHost)
)

func hostAddr(host int) string { return fmt.Sprint(simnet.Host(host), ":", httpPort) }

// virtual is the backend that runs inside a testing/synctest bubble, on a network and disks in memory. Computation
// takes no time there, all nodes share one clock, and the timers of a paused node keep running.
type virtual struct {
	world     world
	secrets   credentials
	rand      *rand.Rand
	network   *simnet.Network
	clients   *simnet.Process
	nodes     []*virtualNode
	guests    []*virtualNode // nodes outside the cluster
	successor *virtualNode   // see replaceCluster; it is created early, because only the nemesis may use rand later
	other     *virtualNode   // see startOtherCluster
	history   hash.Hash      // hashes every delivered segment, to compare replays

	mu        sync.Mutex
	links     links
	slowNodes map[int]simnet.Link
}

func newVirtual(seed uint64, w world, dir string) *virtual {
	v := &virtual{
		world: w, secrets: newCredentials(dir, w), rand: stream(seed, machineStream), network: simnet.New(seed),
		history: sha256.New(), links: newLinks(w.Nodes), slowNodes: map[int]simnet.Link{},
	}
	v.network.Links = v.link
	v.network.Trace = v.hashSegment
	v.clients = v.network.Start(simnet.Host(clientHost))
	var peers []string
	for node := range w.Nodes {
		peers = append(peers, v.addr(node))
	}
	for node := range w.Nodes {
		n := v.newNode(nodeName(node), node+1)
		n.config.Peers = peers
		if *debugLevel && isChild() {
			n.observer = &timeline.Observer{Node: node + 1, Record: stepPrinter()}
		}
		v.nodes = append(v.nodes, n)
	}
	v.successor = v.newGuest("successor", successorHost)
	return v
}

func (v *virtual) newNode(name string, host int) *virtualNode {
	n := &virtualNode{network: v.network, disk: v.newDisk()}
	n.config = dbdbtest.ServeConfig{
		NodeID: name, Bind: simnet.Host(host).String(), HTTPPort: httpPort,
		Quota: v.world.Quota, SnapshotBytes: v.world.SnapshotBytes,
		IdempotencyWindow: v.world.IdempotencyWindow, ClusterVersion: v.world.ClusterVersion,
		TokenFile: v.secrets.tokenFile, ClusterKey: v.secrets.clusterKeyFile, TLSCert: v.secrets.certFile, TLSKey: v.secrets.keyFile,
	}
	return n
}

func (v *virtual) newDisk() *simdisk.Device {
	return simdisk.NewDevice(stream(v.rand.Uint64(), 0), v.world.Fsync)
}

// newGuest returns a node that is not a member of the cluster. The checkers ignore its log.
func (v *virtual) newGuest(name string, host int) *virtualNode {
	n := v.newNode(name, host)
	v.guests = append(v.guests, n)
	return n
}

// link returns the current state of the link between two hosts.
func (v *virtual) link(fromHost, toHost netip.Addr) simnet.Link {
	from, to := int(fromHost.As4()[3])-1, int(toHost.As4()[3])-1
	link := simnet.Link{Delay: 100 * time.Microsecond}
	if v.world.SmallWindow && toHost == simnet.Host(clientHost) {
		link.Window = 1 << 10
	}
	if from == to || from >= v.world.Nodes || to >= v.world.Nodes {
		return link
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	link.Loss = v.links[from][to]
	link.Delay = max(v.world.Delay, v.slowNodes[from].Delay, v.slowNodes[to].Delay)
	link.Bandwidth = v.slowNodes[from].Bandwidth
	return link
}

func (v *virtual) setLinks(l links) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.links = l
}

// slowDown delays all traffic between a node and its peers, and limits the node's outgoing bandwidth.
func (v *virtual) slowDown(node int, link simnet.Link) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.slowNodes[node] = link
}

func (v *virtual) hashSegment(_, to netip.AddrPort, data []byte) {
	header := binary.BigEndian.AppendUint64(nil, uint64(time.Now().UnixNano()))
	header, _ = to.AppendBinary(header) // never fails
	v.history.Write(header)
	v.history.Write(data)
}

func (v *virtual) dial(ctx context.Context, addr string) (net.Conn, error) {
	return v.clients.Dial(ctx, addr)
}

func (v *virtual) startOtherCluster() string {
	if v.other == nil {
		v.other = v.newGuest("other", otherClusterHost)
		v.other.config.Bootstrap = true
		v.other.start()
	}
	return v.other.addr()
}

const httpPort = 8221

func (v *virtual) addr(node int) string         { return hostAddr(node + 1) }
func (v *virtual) log(node int) string          { return v.nodes[node].log.String() }
func (v *virtual) credentials() credentials     { return v.secrets }
func (v *virtual) start(node int)               { v.nodes[node].start() }
func (v *virtual) stop(node int)                { v.nodes[node].stop(v.world.recoveryBound()) }
func (v *virtual) wipe(node int)                { v.nodes[node].disk = v.newDisk() }
func (v *virtual) pause(node int, paused bool)  { v.nodes[node].process.Pause(paused) }
func (v *virtual) hangDisk(node int, hung bool) { v.nodes[node].disk.Hang(hung) }

// kill ends either the process or its whole machine. A power loss leaves none, some or all of the unsynced data.
func (v *virtual) kill(node int) {
	policy := simdisk.KillProcess
	if v.rand.IntN(2) == 0 {
		policy = oneOf(v.rand, simdisk.LoseUnsynced, simdisk.LoseUnsynced, simdisk.KeepPrefix, simdisk.KeepSectors, simdisk.KeepAll)
	}
	v.nodes[node].crash(policy)
}

// close ends all nodes and connections, and waits for longer than any of their timeouts. A goroutine that is
// still running then has leaked.
func (v *virtual) close() {
	for _, n := range v.nodes {
		n.kill()
	}
	for _, n := range v.guests {
		n.kill()
	}
	v.network.Close()
	time.Sleep(5 * time.Minute)
}
