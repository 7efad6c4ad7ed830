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

// This file is the network side of the Virtual backend. Package simnet carries the TCP segments. It calls the method
// link to learn the state of a link, and the method hashSegment with each segment that it delivers.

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
// link.Bandwidth. The zero simnet.Link restores the node's usual speed. SlowDown also adapts the size of dbdb's
// messages to the new delay (see structures.go).
func (v *Virtual) SlowDown(node int, link simnet.Link) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.slowNodes[node] = link
	v.adaptSizes()
}

// smallSocketBuffer is how many unread bytes can be on their way to a client, if World.SmallSocketBuffers is set.
const smallSocketBuffer = 1 * kib

// link returns the current state of the link from one host to another. Faults affect only the links between two
// nodes of the cluster, so a client can always reach every node.
func (v *Virtual) link(fromHost, toHost netip.Addr) simnet.Link {
	link := simnet.Link{Delay: ClientDelay}
	if v.world.SmallSocketBuffers && toHost == simnet.Host(clientHost) {
		link.Window = smallSocketBuffer
	}
	from, fromIsNode := v.nodeAt(fromHost)
	to, toIsNode := v.nodeAt(toHost)
	isBetweenNodes := fromIsNode && toIsNode && from != to
	if !isBetweenNodes {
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
	node = host - firstNodeHost
	return node, node < v.world.Nodes
}

// Hash returns a hash of all that the network has delivered, and when. If two runs of a seed have the same hash, the
// second has repeated the first exactly.
func (v *Virtual) Hash() string {
	const shownBytes = 8
	sum := v.traffic.Sum(nil)
	return fmt.Sprintf("%x", sum[:shownBytes])
}

// hashSegment adds the time, the destination and the data of a delivered segment to the hash.
func (v *Virtual) hashSegment(_, to netip.AddrPort, data []byte) {
	now := uint64(time.Now().UnixNano())
	header := binary.BigEndian.AppendUint64(nil, now)
	header, _ = to.AppendBinary(header) // An address can always be encoded.
	v.traffic.Write(header)
	v.traffic.Write(data)
}
