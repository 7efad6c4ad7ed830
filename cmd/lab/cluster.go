package lab

// This file has what a step can do. A method that waits fails the step after stepPatience, and says what is missing.

import (
	"fmt"
	"slices"
	"time"
)

// Cluster is the servers of one step. Its methods wait only for the servers that are connected.
type Cluster struct {
	w         *world
	connected []*node
}

// Start starts some servers, which are all members.
func (c *Cluster) Start(size int) []*node {
	c.w.addMembers(size)
	return c.bootAll()
}

// StartWithLogs starts a member for each log, in which each digit is the term of an entry. The first member starts
// early, so it almost certainly holds the first election.
func (c *Cluster) StartWithLogs(logs ...string) []*node {
	c.w.addMembers(len(logs))
	c.writeLogs(logs)
	c.w.boot(c.w.nodes[0])
	c.w.sleep(390 * ms) // This is almost the shortest election timeout.
	return c.bootAll()
}

// StartWithNewMember takes logs as StartWithLogs does. But the last server is listed only in entry 2, which adds it.
func (c *Cluster) StartWithNewMember(logs ...string) []*node {
	c.w.addMembers(len(logs) - 1)
	first := c.w.nodes[0].firstState
	members := append(slices.Clone(first.Log.members()), c.w.addNode().Member)
	c.w.nodes[len(logs)-1].firstState = first
	c.writeLogs(logs)
	for _, n := range c.w.nodes {
		if entries := n.firstState.Log.Entries; len(entries) > 1 {
			entries[1] = Entry{Index: 2, Term: entries[1].Term, Members: members}
		}
	}
	return c.bootAll()
}

func (c *Cluster) writeLogs(logs []string) {
	for i, n := range c.w.nodes {
		n.firstState.CurrentTerm = 8 // This is above the term of every entry.
		for _, digit := range logs[i][1:] {
			log := &n.firstState.Log
			entry := Entry{Index: log.last().index + 1, Term: int(digit - '0')}
			entry.Command = Command{Op: "set", Key: "x", Value: fmt.Sprint("old", entry.id())}
			log.Entries = append(log.Entries, entry)
		}
	}
}

// Join starts new servers at once, and waits until they have joined.
func (c *Cluster) Join(count int) {
	for range count {
		c.w.addNode().contact = c.w.nodes[0]
	}
	for _, n := range c.bootAll() {
		c.w.checkJoins(n)
	}
}

func (c *Cluster) bootAll() []*node {
	c.w.bootAll()
	c.connected = c.w.nodes
	return c.w.nodes
}

// AwaitLeader waits until the servers have heard from the same leader, and returns that leader.
func (c *Cluster) AwaitLeader() *node { return c.w.awaitLeader(c.connected, 0) }

// AwaitLastingLeader waits until a leader has kept its term for longer than any election timeout.
func (c *Cluster) AwaitLastingLeader() { c.w.awaitLeader(c.connected, stableTime) }

// AwaitFollower waits for a leader, and returns one of its followers.
func (c *Cluster) AwaitFollower() *node { return without(c.connected, []*node{c.AwaitLeader()})[0] }

// Write sets the key x through a server, and waits until all servers have applied that write.
func (c *Cluster) Write(n *node) {
	c.w.awaitService(c.connected, n, "set")
	c.w.awaitApplied(c.connected)
}

// Read gets the key x through a server. The result must be the last write.
func (c *Cluster) Read(n *node) { c.w.awaitService(c.connected, n, "get") }

// AskInVain sends a read and a write to a disconnected server. Both must fail in time.
func (c *Cluster) AskInVain(n *node) {
	for _, op := range []string{"get", "set"} {
		c.w.spawn(func() { _ = c.w.submit(n, c.w.commandOnX(op)) }) // submit itself judges a success.
	}
	c.Wait(longestWait + 10*ms)
}

// KeepBusy sends a leader a write every 10 ms, for longer than any election timeout. The leader must keep its term.
func (c *Cluster) KeepBusy(leader *node) {
	term := leader.saved.CurrentTerm
	for range 100 {
		command := c.w.commandOnX("set")
		c.w.spawn(func() { _ = c.w.submit(leader, command) })
		c.Wait(10 * ms)
		if leader.saved.CurrentTerm != term {
			c.w.fail(leader, "A leader sends heartbeats every 100 ms"+ofThisLab,
				"%v loses term %d while it gets a command every 10 ms. Does each command postpone its next request?", leader, term)
		}
	}
}

// WriteUntilSnapshot writes more than a log may keep, and waits until all servers have saved a snapshot.
func (c *Cluster) WriteUntilSnapshot() { c.w.checkCompaction(c.connected) }

// Disconnect cuts a server off from the others.
func (c *Cluster) Disconnect(n *node) {
	c.w.isolate(n)
	c.connected = without(c.w.nodes, []*node{n})
}

// Freeze disconnects a server so that each call to it takes seconds to fail.
func (c *Cluster) Freeze(n *node) {
	n.isFrozen = true
	c.Disconnect(n)
}

// ShortenRequests lets each AppendEntries that would replace an entry arrive first without that entry and the later ones.
func (c *Cluster) ShortenRequests() { c.w.weather.shortened = 1 }

// Reconnect repairs the network.
func (c *Cluster) Reconnect() {
	c.w.heal()
	c.connected = c.w.nodes
}

// Restart crashes some servers, and waits until they run again.
func (c *Cluster) Restart(servers ...*node) {
	for _, n := range servers {
		c.w.crash(n)
	}
	c.Wait(longestDowntime + ms)
}

// Wait lets simulated time pass.
func (c *Cluster) Wait(duration time.Duration) { c.w.sleep(duration) }
