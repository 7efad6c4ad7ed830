// Package cluster runs the nodes of the partition suite, and lets the nemesis break them. The nemesis is the part of
// the suite that injects faults. It acts through a [Backend], which has two implementations:
//
//   - [Virtual] simulates the whole system. Servers and clients share one testing/synctest bubble, with a network and
//     disks in memory.
//   - [NewProcesses] runs the binary on the real kernel, with a network namespace for each node.
//
// This package is dbdb's own, and promises nothing to other programs.
//
// # Terms
//
// A world is the configuration of one run: the size of the cluster, the speed of its links and disks, the servers'
// settings, and the habits of its clients. A seed draws a [World].
//
// A guest is a simulated node that is not a member of the cluster under test, such as a node of another cluster.
//
// A step is one round trip and one fsync. It is the unit in which a slow world extends its time limits.
//
// # Files
//
// Begin with backend.go and world.go.
//
//   - Worlds: drawworld.go draws a world from the random numbers of random.go, and speed.go derives its time limits.
//   - Both backends: links.go describes network faults, and credentials.go has the tokens and certificates.
//   - The virtual backend: virtual.go is the cluster, virtualnode.go one machine, virtualprocess.go one server, and
//     virtualnetwork.go the network. hosts.go assigns addresses, and proxy.go puts a proxy in front of a node.
//     memory.go and structures.go scale dbdb down.
//   - The processes backend: processes_linux.go is the cluster, processnode_linux.go ends a node's process, and
//     commands.go builds the command lines. namespaces_linux.go isolates the test from its machine, network_linux.go
//     links the nodes, and disk_linux.go hangs their disks. processes_other.go stands in on other systems.
package cluster
