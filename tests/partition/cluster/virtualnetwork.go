package cluster

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"time"

	"dbdb/tests/simnet"
)

// This file is the network side of the Virtual backend. Package simnet carries the TCP segments. It asks this file for
// the state of each link, and shows it each segment that arrives.

// Dial connects a client to an address. All clients share one host.
func (v *Virtual) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return v.clients.Dial(ctx, addr)
}

// SetLinks changes the links between nodes. The change also affects the segments that are already in flight.
func (v *Virtual) SetLinks(l Links) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.links = l
}

// SlowDown delays all traffic between a node and its peers by link.Delay, and limits what the node sends to
// link.Bandwidth. The zero Link restores the node's usual speed.
func (v *Virtual) SlowDown(node int, link simnet.Link) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.slowNodes[node] = link
	v.adaptSizes()
}

// link returns the current state of the link from one host to another. Faults affect only the links between two
// nodes of the cluster, so a client can always reach every node.
func (v *Virtual) link(fromHost, toHost netip.Addr) simnet.Link {
	link := simnet.Link{Delay: ClientDelay}
	if v.world.SmallSocketBuffers && toHost == simnet.Host(clientHost) {
		link.Window = 1 * kib
	}
	from, fromIsNode := v.nodeAt(fromHost)
	to, toIsNode := v.nodeAt(toHost)
	if !fromIsNode || !toIsNode || from == to {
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

// nodeAt returns the node of the cluster that has an IP address, if there is such a node.
func (v *Virtual) nodeAt(ip netip.Addr) (node int, ok bool) {
	host := int(ip.As4()[3]) // The last byte of an address is the number of its host.
	node = host - hostOf(0)
	return node, node < v.world.Nodes
}

// Hash returns a hash of all that the network has delivered, and when. If two runs of a seed have the same hash, the
// second has repeated the first exactly.
func (v *Virtual) Hash() string { return fmt.Sprintf("%.8x", v.traffic.Sum(nil)) }

// hashSegment adds the time, the destination and the data of a delivered segment to the hash.
func (v *Virtual) hashSegment(_, to netip.AddrPort, data []byte) {
	header := binary.BigEndian.AppendUint64(nil, uint64(time.Now().UnixNano()))
	header, _ = to.AppendBinary(header) // An address can always be encoded.
	v.traffic.Write(header)
	v.traffic.Write(data)
}
