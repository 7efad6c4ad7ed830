// Package nemesis injects faults into a run, and heals them. Both backends can have the faults of [CommonFaults]. The
// virtual backend also has storms, which are random and overlapping faults, and drills, which are scripted faults. A
// drill may check a guarantee that needs a particular situation. Begin with nemesis.go and faults.go.
//
// In virtual time, the nemesis combines each fault with a load, with a further fault at a chosen moment, and with
// stateful firewalls. A new fault gets all three without further code.
//
// To add a fault:
//
//  1. Write a function that gets the [Nemesis] and the nodes in random order, with the victim first. Make a node down, paused
//     or hung with n.set, and cut links with n.partition. The checkers then know whether a healthy majority exists.
//     n.hold lets time pass. The nemesis holds the last state too, and then heals all nodes and links.
//     restartInPartition in faults.go is a short example.
//  2. List it in [CommonFaults] or [VirtualFaults], as in {"stutter of %s", leaderNode, stutter}. The %s stands for the
//     victim, and the second field says which node that is. A drill that is slow to simulate belongs in [FeaturedDrills].
//  3. Run it alone, with a part of its name: make partition FLAGS='-backend virtual -seeds 10 -faults NAME'
//
// Draw random choices from n.rand, so that a seed repeats them.
package nemesis
