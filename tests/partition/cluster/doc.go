// Package cluster runs the nodes, and lets the nemesis break them. A [World] is the configuration of a cluster and its
// clients, which a seed draws. There are two implementations of [Backend]:
//
//   - [Virtual] simulates the whole system. Servers and clients share one testing/synctest bubble, with a network and
//     disks in memory.
//   - [NewProcesses] runs the binary on the real kernel, with a network namespace for each node.
package cluster
