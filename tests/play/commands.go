package play

import (
	"dbdb/tests/simdisk"
)

// This file executes the commands of a script. This comment is the reference of the script language.
// N and M stand for a server, such as n1, and "N…" for one or more servers.
//
// The first command is "cluster COUNT [OPTION…]". It starts COUNT voters, named n1, n2 and so on.
//
//	spares=2             also starts two servers that are not members yet (at most 20 servers in all)
//	pre-vote             enables pre-votes (thesis §9.6)
//	check-quorum         makes a leader without a quorum step down, and makes a server that has a
//	                     leader ignore candidates (thesis §6.2 and §4.2.3)
//	random-timeouts      randomizes the election timeouts that tick counts down, with a fixed seed;
//	                     by default, every timeout has the maximum length
//	inflight=1           limits the pipelined AppendEntries requests per follower (default 4)
//	batch=1              limits the bytes of entries per request, which still carries at least one
//	                     entry (default 1 MiB)
//	compacting=(n1, n2)  makes these servers take a snapshot whenever they have applied an entry,
//	                     and discard the entries that the snapshot covers
//	chunk=64             limits the bytes per snapshot chunk (default 1 MiB)
//	term=3               sets the initial term of all voters
//	n1=(1,1,2)           sets a voter's initial log, as the terms of its entries; the terms must
//	                     start with 1, never decrease, and not exceed the option term
//
// Timers:
//
//	timeout N…           fires the election timer
//	heartbeat N…         fires a leader's heartbeat timer
//	tick N 5             advances one server's clock by five ticks of 10 ms
//
// Messages:
//
//	deliver MESSAGES     delivers the messages, but not the messages that they cause
//	repeat MESSAGES      delivers the messages, and also leaves them in flight
//	lose MESSAGES        discards the messages; each requester keeps waiting until expire
//	drop MESSAGES        discards the messages, and makes their requests fail at once
//	expire MESSAGES      makes these requests time out, so that a leader resends their entries
//	settle               delivers messages until only held messages are in flight
//	hold MESSAGES        makes settle skip these messages, and matching messages that are sent later
//	release              ends all holds
//
// MESSAGES is any combination of the following filters. Without a filter, it selects all messages.
//
//	AppendEntries        the type; others are Heartbeat, RequestVote, PreVoteReply and so on
//	n1->n2, n1->, ->n2   the sender, the receiver, or both
//	term=3, index=4      the term, and the index (sim.Select defines the index of each type)
//	with=granted         a substring of the message's text
//	one, nth=2           only the first, or only the second, of the matching messages
//
// Links:
//
//	cut N M…             blocks messages between N and each M, in both directions
//	cut N… | M…          blocks messages between the two groups, in both directions
//	cut N->M             blocks messages from N to M
//	heal                 ends all cuts; a leader resends lost entries only after expire
//	reconnect [LINKS]    ends the cuts of LINKS (written as for cut) or all cuts, and makes the
//	                     requests that were lost on those links time out
//
// Disks and crashes:
//
//	slow N               short for "slow N log files"
//	slow N log           makes WAL writes wait for write, sync or fast
//	slow N files         makes all work on snapshot files wait for fast
//	slow N own           makes the snapshots that N itself takes wait for fast
//	write N…             writes the waiting WAL records, without an fsync
//	sync N…              syncs the WAL; if no write awaits an fsync, it first does what write does
//	fast N…              undoes slow, and completes all waiting operations
//	crash N…             crashes the machine, which loses its unsynced writes
//	crash N… keeping     crashes the machine, but keeps its unsynced writes
//	crash N… killed      kills only the process, so unsynced writes stay readable until the next crash
//	start N…             restarts a crashed server
//	wipe N…              destroys the disk, and starts a server with a new name on the same machine
//
// Requests of clients and of the operator, which are sent to server N:
//
//	set N KEY=VALUE      writes a key; the options are ttl=30 (seconds) and session=2 slot=0 seq=1
//	get N KEY            reads a key
//	del N KEY            deletes a key
//	renew N KEY          restarts a key's TTL
//	open N               opens a client session, whose ID is the index of the request's log entry
//	add M at N           adds M to the cluster
//	remove M at N        removes M from the cluster
//	transfer to M at N   transfers leadership to M
//	raise N…             raises the cluster version
//
// Queries, which change nothing:
//
//	logs                 prints all logs, as the paper draws them
//	status               prints the state of each server
//	messages             prints the messages in flight
//	progress N           prints a leader's matchIndex and nextIndex for each follower
//	breakpoint           calls the function breakpoint, where a debugger can stop

// command executes a command for timers, messages or links, and passes any other command to
// serverCommand. It returns the command's output.
func (p *Player) command(c command) string {
	s := p.Stage
	switch c.name {
	case "timeout":
		c.each(s.Timeout)
	case "heartbeat":
		c.each(s.Heartbeat)
	case "tick":
		s.Tick(c.server(0), c.number(1))
	case "deliver":
		return selectionOutput(s.Deliver(c.selection()))
	case "repeat":
		return selectionOutput(s.Repeat(c.selection()))
	case "lose":
		return selectionOutput(s.Lose(c.selection()))
	case "drop":
		return selectionOutput(s.Drop(c.selection()))
	case "expire":
		return selectionOutput(s.Expire(c.selection()))
	case "hold":
		s.Hold(c.selection())
	case "release":
		s.Release()
	case "settle":
		s.Settle()
	case "cut":
		c.links(s.Cut)
	case "heal":
		s.Heal()
	case "reconnect":
		if len(c.args) > 0 {
			c.links(s.Reconnect)
			break
		}
		for from := 1; from <= s.Servers(); from++ {
			for to := 1; to <= s.Servers(); to++ {
				s.Reconnect(from, to)
			}
		}
	case "breakpoint":
		breakpoint()
	default:
		return p.serverCommand(c)
	}
	return ""
}

// breakpoint does nothing. A debugger that breaks here stops at a script's command breakpoint.
func breakpoint() {}

// serverCommand executes a command for disks, crashes or requests, and passes any other command to
// query.
func (p *Player) serverCommand(c command) string {
	s := p.Stage
	switch c.name {
	case "slow":
		all := len(c.args) == 1
		s.Slow(c.server(0), all || c.has("log"), all || c.has("files"), c.has("own"))
	case "write":
		c.each(s.Write)
	case "sync":
		c.each(s.Sync)
	case "fast":
		c.each(s.Fast)
	case "crash":
		policy := simdisk.LoseUnsynced
		if c.has("keeping") {
			policy = simdisk.KeepAll
		}
		if c.has("killed") {
			policy = simdisk.KillProcess
		}
		c.each(func(n int) { s.Crash(n, policy) })
	case "start":
		c.each(s.Start)
	case "wipe":
		c.each(s.Wipe)
	case "set":
		s.SetAs(c.server(0), c.request(), c.arg(1).Key, value(c.arg(1)))
	case "renew":
		s.Renew(c.server(0), c.arg(1).Key)
	case "open":
		s.Open(c.server(0))
	case "del":
		s.Del(c.server(0), c.arg(1).Key)
	case "get":
		s.Get(c.server(0), c.arg(1).Key)
	case "add":
		s.Add(c.server(2), c.server(0))
	case "remove":
		s.Remove(c.server(2), c.server(0))
	case "raise":
		c.each(s.Raise)
	case "transfer":
		s.Transfer(c.server(3), c.server(1))
	default:
		return p.query(c)
	}
	return ""
}

// queries are the commands that change nothing.
var queries = []string{"logs", "status", "messages", "progress", "breakpoint"}

func (p *Player) query(c command) string {
	s := p.Stage
	switch c.name {
	case "logs":
		return s.Logs()
	case "status":
		return s.Status()
	case "messages":
		return s.Messages()
	case "progress":
		return s.Progress(c.server(0))
	}
	misuse("no command %q", c.name)
	return ""
}

// selectionOutput returns the output of a command that selected the given number of messages.
func selectionOutput(messages int) string {
	if messages == 0 {
		return noSuchMessage
	}
	return ""
}
