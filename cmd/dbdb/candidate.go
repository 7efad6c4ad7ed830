package main

import (
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"dbdb/kvstore/cluster"
)

// candidate decides, from the responses of --peers, whether an empty node may create a cluster.
type candidate struct {
	cluster.Founder
	o        options
	unlisted bool // every listed address belongs to another node, and there is no --bootstrap
}

func newCandidate(o options, id string) *candidate {
	unanimous := !o.bootstrap || slices.ContainsFunc(o.peers, o.resemblesOwnAddress)
	return &candidate{Founder: cluster.Founder{ID: id, Decided: len(o.peers) == 0, Unanimous: unanimous}, o: o}
}

// announcement is what peers see of this node: nil if they must not wait for it.
func (c *candidate) announcement() *cluster.Founder {
	if c.unlisted {
		return nil
	}
	return new(c.Founder)
}

// evaluate returns the peers to join through, or else why this node must wait. With neither, it
// may create the cluster. timedOut means that peersTimeout has passed.
func (c *candidate) evaluate(peers []probe, timedOut bool) (members []string, obstacle string) {
	if members, obstacle = clusterMembers(peers); len(members) > 0 || obstacle != "" {
		return members, obstacle
	}
	others := slices.DeleteFunc(slices.Clone(peers), c.isSelf)
	listed := len(others) < len(peers)
	c.Unanimous = c.Unanimous || listed
	c.unlisted = !listed && !c.o.bootstrap && !slices.ContainsFunc(others, func(p probe) bool { return p.Members == nil })
	if c.unlisted {
		return nil, "none of them has a cluster yet, and only a node that is in the list may create one"
	}
	obstacles := aliases(peers)
	for _, p := range others {
		if why := c.obstacle(p, timedOut); why != "" {
			obstacles = append(obstacles, why)
		}
	}
	return nil, strings.Join(obstacles, "; ")
}

// obstacle returns why a peer keeps this node from creating a cluster, or "".
func (c *candidate) obstacle(p probe, timedOut bool) string {
	required := c.Unanimous || !timedOut
	switch {
	case isRefusal(p.err, "no_access"):
		return p.err.Error()
	case p.err != nil && required:
		return p.addr + " is unreachable"
	case p.err == nil && p.Members == nil:
		return p.addr + " is starting, or is not a working dbdb node"
	case p.Joining && required:
		return p.addr + " is joining a cluster"
	case p.Founder != nil && (p.Founder.Decided || outranks(*p.Founder, c.Founder)):
		return p.addr + " will create the cluster"
	}
	return ""
}

// outranks orders candidates by ID. Nodes that share a list come first, because they do not
// poll a node outside it and would not see its cluster.
func outranks(a, b cluster.Founder) bool {
	if a.Unanimous != b.Unanimous {
		return a.Unanimous
	}
	return a.ID < b.ID
}

// isSelf also recognizes an address that this node cannot reach, as behind NAT.
func (c *candidate) isSelf(p probe) bool {
	if p.err != nil {
		return strings.EqualFold(p.addr, hostPort(c.o.advertiseHost, c.o.httpPort))
	}
	return p.Founder != nil && p.Founder.ID == c.ID
}

// resemblesOwnAddress reports whether addr has this node's HTTP port and one of its names, with or
// without a domain. It needs no DNS, and a false match only makes the node wait for all peers.
func (o options) resemblesOwnAddress(addr string) bool {
	host, port, _ := net.SplitHostPort(strings.ToLower(addr))
	hostname, _ := os.Hostname()
	return port == strconv.Itoa(o.httpPort) && slices.ContainsFunc([]string{o.advertiseHost, o.bind, o.nodeID, hostname}, func(name string) bool {
		name = strings.ToLower(name)
		return strings.HasPrefix(host+".", name+".") || strings.HasPrefix(name, host+".")
	})
}

// clusterMembers returns the peers that belong to a cluster, unless they disagree on which.
func clusterMembers(peers []probe) (members []string, conflict string) {
	id := ""
	for _, p := range peers {
		if p.Cluster == "" {
			continue
		}
		if id != "" && p.Cluster != id {
			return nil, "split brain: " + members[0] + " and " + p.addr + " belong to different clusters"
		}
		id, members = p.Cluster, append(members, p.addr)
	}
	return members, ""
}

// aliases describes addresses that reach the same node: one of them hides a peer that may have data.
func aliases(peers []probe) (found []string) {
	addrs := map[string]string{}
	for _, p := range peers {
		if p.Founder == nil {
			continue
		}
		if other, seen := addrs[p.Founder.ID]; seen && other != p.addr {
			found = append(found, other+" and "+p.addr+" are the same node")
		}
		addrs[p.Founder.ID] = p.addr
	}
	return found
}
