package judge

// This file injects the faults, always in the same order. The judge cannot ask a store for its leader, so it gives each
// fault to each node in turn. It expects a healthy majority to serve during a long fault, and after every fault.

import (
	"slices"
	"syscall"
	"time"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
)

const (
	// holdTime is how long a long fault continues once the majority serves. If the victim was the leader, it has this
	// time to give a stale response.
	holdTime = 2 * time.Second
	// catchUpTime lets a node catch up after a long fault.
	catchUpTime = time.Second
	// shortFaultTime is the length of a short fault. It is enough for most elections, but less than requestLimit, so the
	// clients of the old leader are still waiting when the fault ends.
	shortFaultTime = time.Second
)

// fault is a way to break some nodes, with the way to repair them.
type fault struct {
	name       string
	begin, end func(victims ...int)
}

// injectFaults injects all faults that README.md lists.
func (j *judge) injectFaults() {
	isolate := fault{name: "isolate", begin: j.isolate, end: j.reconnect}
	pause := fault{name: "pause", begin: j.pause, end: j.resume}
	kill := fault{name: "kill", begin: j.kill, end: j.start}
	longFaults := []fault{isolate, pause, kill}
	shortFaults := []fault{isolate, pause, isolate}

	for _, f := range longFaults {
		for _, victim := range allNodes {
			j.injectLong(f, f.name+" "+history.NodeName(victim), victim)
		}
	}
	for _, f := range shortFaults {
		for _, victim := range allNodes {
			j.injectShort(f, victim)
		}
	}
	for _, absent := range allNodes {
		j.restartWithout(absent)
	}
	j.injectLong(kill, "kill all nodes", allNodes...)
}

// inject is the frame of every fault. It calls breakAndRepair, records the duration of that call as a fault, and then
// expects the cluster to serve. After a violation, inject does nothing.
func (j *judge) inject(name string, victims []int, breakAndRepair func()) {
	if j.ctx.Err() != nil {
		return
	}
	j.announce(name)
	from := j.now()
	breakAndRepair()
	j.result.Faults = append(j.result.Faults, history.Span{Name: name, Nodes: victims, From: from, To: j.now()})
	j.expectService(allNodes, "the cluster does not serve after the fault")
}

// injectLong checks that the cluster works without the victims. It keeps up the fault until the other nodes have
// served a write and a read, and for holdTime longer. If all nodes are victims, it ends the fault at once.
func (j *judge) injectLong(f fault, name string, victims ...int) {
	j.inject(name, victims, func() {
		f.begin(victims...)
		if healthy := allNodesExcept(victims...); len(healthy) > 0 {
			problem := "the majority does not serve"
			// The first fault isolates node1. Until then, node1 could have served without the others.
			isFirstFault := len(j.result.Faults) == 0
			if isFirstFault {
				problem = "node2 and node3 have not joined, or they cannot elect a leader"
			}
			j.expectService(healthy, problem)
			j.sleep(holdTime)
		}
		j.announce("    that fault ends")
		f.end(victims...)
	})
	j.sleep(catchUpTime)
}

// injectShort ends a fault while requests to the victim are still in flight, which finds bugs that a long fault hides.
// By the end of a long fault, a deposed leader's clients have given up, so they cannot get a wrong response. And a
// snapshot may then replace that leader's log, so that its conflicting entries do no harm.
func (j *judge) injectShort(f fault, victim int) {
	j.inject("briefly "+f.name+" "+history.NodeName(victim), []int{victim}, func() {
		f.begin(victim)
		j.sleep(shortFaultTime)
		j.announce("    that fault ends")
		f.end(victim)
	})
}

// restartWithout checks that an acknowledged write is on a majority's disks. It kills all nodes right after an
// acknowledgment, so a node that responds before it saves loses the write. It then restarts all but the absent
// node, which stays down until the next fault. That node then returns with an old log, and must not win the election.
func (j *judge) restartWithout(absent int) {
	name := history.NodeName(absent)
	j.inject("kill all nodes right after a write, and restart all but "+name, allNodes, func() {
		j.writeUntilAcknowledged("-without-" + name)
		j.kill(allNodes...)
		j.startWithout(allNodesExcept(absent), []int{absent})
		j.expectService(allNodes, "the restarted nodes do not serve")
	})
}

func (j *judge) pause(victims ...int)  { j.signal(syscall.SIGSTOP, victims...) }
func (j *judge) resume(victims ...int) { j.signal(syscall.SIGCONT, victims...) }

// isolate cuts the links between the victims and the other nodes. Clients still reach every node.
func (j *judge) isolate(victims ...int) {
	links := cluster.NewLinks(Nodes)
	links.Separate(victims, allNodesExcept(victims...))
	j.network.SetLinks(links)
}

// reconnect restores all links.
func (j *judge) reconnect(...int) { j.network.SetLinks(nil) }

func allNodesExcept(nodes ...int) []int {
	return slices.DeleteFunc(slices.Clone(allNodes), func(n int) bool { return slices.Contains(nodes, n) })
}
