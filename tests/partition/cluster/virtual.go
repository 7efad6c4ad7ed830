package cluster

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
	"dbdb/tests/partition/history"
	"dbdb/tests/simdisk"
	"dbdb/tests/simnet"
	"dbdb/tests/study/timeline"
)

// Node k is on host k+1. The hosts below are numbered after the nodes of the largest cluster.
const (
	otherClusterHost = 10 + iota
	NewcomerHost
	StrangerHost
	successorHost
	UnusedHost
	balancerHost
	gatewayHost
	fullNodeHost
	takeoverHost
	clientHost
)

const httpPort = 8221

var (
	BalancerAddr = HostAddr(balancerHost) // nothing listens there: a run.Link routes its connections
	GatewayAddr  = HostAddr(gatewayHost)
	FullNodeAddr = HostAddr(fullNodeHost)
	StrangerAddr = HostAddr(takeoverHost)
)

// HostAddr returns the address of a host's HTTP port.
func HostAddr(host int) string { return fmt.Sprint(simnet.Host(host), ":", httpPort) }

// Virtual is the backend that runs inside a testing/synctest bubble, on a network and disks in memory. Computation
// takes no time there, all nodes share one clock, and the timers of a paused node keep running.
type Virtual struct {
	world     World
	output    Output
	secrets   Credentials
	rand      *rand.Rand
	network   *simnet.Network
	clients   *simnet.Process
	Nodes     []*VirtualNode
	guests    []*VirtualNode // nodes outside the cluster
	Successor *VirtualNode   // a guest for a workload; it is created early, because only the nemesis may use rand later
	other     *VirtualNode   // see StartOtherCluster
	history   hash.Hash      // hashes every delivered segment, to compare replays

	mu        sync.Mutex
	links     Links
	slowNodes map[int]simnet.Link
}

// NewVirtual creates the machines of a world, and their credentials in dir. It starts no node.
func NewVirtual(seed uint64, w World, dir string, out Output) *Virtual {
	limitMemory(w)
	v := &Virtual{
		world: w, output: out, secrets: newCredentials(dir, w), rand: Stream(seed, machineStream), network: simnet.New(seed),
		history: sha256.New(), links: NewLinks(w.Nodes), slowNodes: map[int]simnet.Link{},
	}
	v.adaptSizes()
	v.network.Links = v.link
	v.network.Trace = v.hashSegment
	v.clients = v.network.Start(simnet.Host(clientHost))
	var peers []string
	for node := range w.Nodes {
		peers = append(peers, v.Addr(node))
	}
	for node := range w.Nodes {
		n := v.newNode(history.NodeName(node), node+1)
		n.Config.Peers = peers
		n.Config.ElectionTimeout = w.ElectionTimeout(node)
		if out.RecordStep != nil {
			n.observer = &timeline.Observer{Node: node + 1, Record: out.RecordStep}
		}
		v.Nodes = append(v.Nodes, n)
	}
	v.Successor = v.NewGuest("successor", successorHost)
	return v
}

func (v *Virtual) newNode(name string, host int) *VirtualNode {
	n := &VirtualNode{network: v.network, output: v.output, Disk: v.newDisk()}
	n.Config = dbdbtest.ServeConfig{
		NodeID: name, Bind: simnet.Host(host).String(), HTTPPort: httpPort,
		Quota: v.world.Quota, SnapshotBytes: v.world.SnapshotBytes,
		IdempotencyWindow: v.world.IdempotencyWindow, ClusterVersion: v.world.ClusterVersion,
		TokenFile: v.secrets.tokenFile, ClusterKey: v.secrets.clusterKeyFile, TLSCert: v.secrets.certFile, TLSKey: v.secrets.keyFile,
	}
	return n
}

func (v *Virtual) newDisk() *simdisk.Device {
	return simdisk.NewDevice(Stream(v.rand.Uint64(), 0), v.world.Fsync)
}

// NewGuest returns a node that is not a member of the cluster. The checkers ignore its log.
func (v *Virtual) NewGuest(name string, host int) *VirtualNode {
	n := v.newNode(name, host)
	v.guests = append(v.guests, n)
	return n
}

// link returns the current state of the link between two hosts.
func (v *Virtual) link(fromHost, toHost netip.Addr) simnet.Link {
	from, to := int(fromHost.As4()[3])-1, int(toHost.As4()[3])-1
	link := simnet.Link{Delay: ClientDelay}
	if v.world.SmallWindow && toHost == simnet.Host(clientHost) {
		link.Window = 1 << 10
	}
	if from == to || from >= v.world.Nodes || to >= v.world.Nodes {
		return link
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	link.Loss = v.links[from][to].Loss
	link.Firewall = v.links[from][to].Firewall
	link.Delay = max(v.world.Delay, v.slowNodes[from].Delay, v.slowNodes[to].Delay)
	link.Bandwidth = v.slowNodes[from].Bandwidth
	return link
}

// SetLinks applies to the segments that are on their way too.
func (v *Virtual) SetLinks(l Links) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.links = l
}

// SlowDown delays all traffic between a node and its peers, and limits the node's outgoing bandwidth.
func (v *Virtual) SlowDown(node int, link simnet.Link) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.slowNodes[node] = link
	v.adaptSizes()
}

func (v *Virtual) hashSegment(_, to netip.AddrPort, data []byte) {
	header := binary.BigEndian.AppendUint64(nil, uint64(time.Now().UnixNano()))
	header, _ = to.AppendBinary(header) // never fails
	v.history.Write(header)
	v.history.Write(data)
}

// Hash returns a hash of all that the network has delivered, and when.
func (v *Virtual) Hash() string { return fmt.Sprintf("%.8x", v.history.Sum(nil)) }

// Dial connects from the clients' host.
func (v *Virtual) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return v.clients.Dial(ctx, addr)
}

// StartOtherCluster starts that cluster only at its first call.
func (v *Virtual) StartOtherCluster() string {
	if v.other == nil {
		v.other = v.NewGuest("other", otherClusterHost)
		v.other.Config.Bootstrap = true
		v.other.Start()
	}
	return v.other.Addr()
}

// Addr returns the address of a node's HTTP port.
func (v *Virtual) Addr(node int) string { return HostAddr(node + 1) }

// Log returns the log of all runs of a node.
func (v *Virtual) Log(node int) string { return v.Nodes[node].Log.String() }

// Credentials returns the world's tokens and certificates.
func (v *Virtual) Credentials() Credentials { return v.secrets }

// Start runs a new server on the disk of a node.
func (v *Virtual) Start(node int) { v.Nodes[node].Start() }

// Stop shuts a node down gracefully.
func (v *Virtual) Stop(node int) { v.Nodes[node].stop(v.world.RecoveryBound()) }

// Wipe gives a node a new disk.
func (v *Virtual) Wipe(node int) { v.Nodes[node].Disk = v.newDisk() }

// Pause freezes a node's sockets, but not its timers.
func (v *Virtual) Pause(node int, paused bool) { v.Nodes[node].process.Pause(paused) }

// HangDisk blocks or releases a node's disk.
func (v *Virtual) HangDisk(node int, hung bool) { v.Nodes[node].Disk.Hang(hung) }

// Kill ends either the process or its whole machine. A power loss leaves none, some or all of the unsynced data.
func (v *Virtual) Kill(node int) {
	policy := simdisk.KillProcess
	if v.rand.IntN(2) == 0 {
		policy = OneOf(v.rand, simdisk.LoseUnsynced, simdisk.LoseUnsynced, simdisk.KeepPrefix, simdisk.KeepSectors, simdisk.KeepAll)
	}
	v.Nodes[node].crash(policy)
}

// Close ends all nodes and connections, and waits for longer than any of their timeouts. A goroutine that is
// still running then has leaked.
func (v *Virtual) Close() {
	for _, n := range v.Nodes {
		n.Kill()
	}
	for _, n := range v.guests {
		n.Kill()
	}
	v.network.Close()
	time.Sleep(5 * time.Minute)
}
