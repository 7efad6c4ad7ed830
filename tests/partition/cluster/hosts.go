package cluster

import (
	"fmt"

	"dbdb/tests/simnet"
)

// This file assigns the hosts of the simulated network. Each host has a number, from which simnet.Host derives its IP
// address. The cluster's nodes have the lowest numbers, and the other hosts begin at 10, above the largest cluster.

const (
	otherClusterHost   = 10 + iota // runs the cluster into which backups are restored
	NewcomerHost                   // runs a node that tries to join the cluster
	StrangerHost                   // runs another cluster, which takes over a node's address
	successorHost                  // runs a new, empty cluster, to which a workload redirects a client
	UnusedHost                     // runs nothing, and so serves as a wrong address
	balancerHost                   // has BalancerAddr
	gatewayHost                    // has GatewayAddr
	fullNodeHost                   // has FullNodeAddr
	strangerProxyHost              // has StrangerAddr
	successorProxyHost             // has SuccessorAddr
	clientHost                     // runs all clients

	lastHost = clientHost
)

// These addresses stand between clients and nodes.
var (
	// BalancerAddr is the address of a load balancer. Nothing listens there: package run redirects each connection to a
	// node when a client dials this address.
	BalancerAddr = HostAddr(balancerHost)
	// GatewayAddr is for a proxy that replaces some of a node's responses by errors.
	GatewayAddr = HostAddr(gatewayHost)
	// FullNodeAddr is for a proxy that makes a node appear overloaded.
	FullNodeAddr = HostAddr(fullNodeHost)
	// StrangerAddr is for a proxy in front of StrangerHost. The proxy sees what clients send to the wrong cluster.
	StrangerAddr = HostAddr(strangerProxyHost)
	// SuccessorAddr is for a proxy that makes the cluster on successorHost look like a restored cluster.
	SuccessorAddr = HostAddr(successorProxyHost)
)

// HostAddr returns the address of a host's HTTP port.
func HostAddr(host int) string { return fmt.Sprint(simnet.Host(host), ":", httpPort) }

// firstNodeHost is the host of node 0.
const firstNodeHost = 1

func hostOf(node int) int { return firstNodeHost + node }
