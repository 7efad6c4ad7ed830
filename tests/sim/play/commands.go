package play

import "dbdb/tests/sim"

// This file defines the script language. This comment is its reference, and the table below maps each
// command to its parser in actions.go. Nothing happens without a command: no timer fires, and a message that
// was sent stays in flight. For example, this script elects n1:
//
//	cluster 3
//	timeout n1
//	settle
//
// N and M stand for a server, such as n1, and "N…" for one or more servers. A command with a word that
// this reference does not allow is rejected, and has no effect.
//
// The first command is "cluster COUNT [OPTION…]". It starts COUNT voters, named n1, n2 and so on.
// A later cluster command discards the servers, and starts over.
//
//	spares=2             also starts two servers that are not members yet (at most 20 servers in all)
//	pre-vote             enables pre-votes (thesis §9.6)
//	check-quorum         makes a leader without a quorum step down, and makes a server that has a
//	                     leader ignore candidates (thesis §6.2 and §4.2.3)
//	random-timeouts      randomizes the election timeouts that tick and run count down, with a fixed seed;
//	                     by default, every timeout has the maximum length
//	seed=7               selects other random timeouts
//	inflight=1           limits the pipelined AppendEntries requests per follower (default 64)
//	batch=1              limits the bytes of entries per request, which still carries at least one
//	                     entry (default 1 MiB)
//	compacting=(n1, n2)  makes these servers take a snapshot whenever they have applied an entry,
//	                     and discard the entries that the snapshot covers
//	chunk=64             limits the bytes per snapshot chunk (default 1 MiB)
//	term=3               sets the initial term of all voters (default: the highest term in their logs)
//	n1=(1,1,2)           sets a voter's initial log, as the terms of its entries; the terms must
//	                     start with 1, never decrease, and not exceed the option term
//	bare-logs            keeps the initial configuration out of the logs, as the paper's figures do;
//	                     a log may then be empty, or start with any term
//	strict               fails at a vote or a commit that breaks a rule of §5.4, as a random run does;
//	                     by default, the script continues, and fails only if an entry is lost
//
// Timers:
//
//	timeout N…           fires the election timer
//	heartbeat N…         fires a leader's heartbeat timer
//	tick N 5             advances one server's clock by five ticks of 10 ms
//	run 5                lets five ticks pass for all servers; a message arrives after two ticks,
//	                     and a request without a reply times out after ten
//	suspect M at N       tells N that M's process has ended, whether or not it has; with pre-vote,
//	                     a follower of M shortens its election timeout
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
//	one, nth=2           only the first, or only the second, of the matching messages (not for hold)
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
//	start N…             restarts a crashed server; a leader resends lost entries only after expire
//	start N… noticed     also makes the requests time out that the server never answered
//	wipe N…              destroys the disk, and starts a server with a new name on the same machine
//	destroy N…           destroys the disk, and starts no other server
//
// Requests of clients and of the operator, which are sent to server N:
//
//	set N KEY=VALUE      writes a key; the options are ttl=30 (seconds) and session=2 slot=0 seq=1;
//	                     an empty VALUE stands for a new, unique value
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

// action is the effect of a valid command. It returns the command's output.
type action func(s *sim.Stage) string

// syntax defines the arguments of a command.
type syntax struct {
	form  string                // the arguments as an error shows them, with the optional ones in brackets
	parse func(w *words) action // reads the arguments, without acting on them yet
}

// These forms are too long for the table of commands, or appear in it more than once.
const (
	clusterForm = "3 [spares=2] [pre-vote] [check-quorum] [random-timeouts] [seed=7] [inflight=1] [batch=1] " +
		"[compacting=(n1, n2)] [chunk=64] [term=3] [n1=(1,1,2)] [bare-logs] [strict]"
	filtersForm = "[AppendEntries] [n1->n2] [term=3] [index=4] [with=granted]"
	linksForm   = "n1 n2 …, or n1 … | n2 …, or n1->n2"
)

// commands holds all commands except cluster, which creates the Stage on which the others act.
var commands = map[string]syntax{
	"timeout":   onServers((*sim.Stage).Timeout),
	"heartbeat": onServers((*sim.Stage).Heartbeat),
	"tick":      {"n1 5", parseTick},
	"run":       {"5", parseRun},
	"suspect":   aboutPeer((*sim.Stage).Suspect),

	"deliver": onMessages((*sim.Stage).Deliver),
	"repeat":  onMessages((*sim.Stage).Repeat),
	"lose":    onMessages((*sim.Stage).Lose),
	"drop":    onMessages((*sim.Stage).Drop),
	"expire":  onMessages((*sim.Stage).Expire),
	"settle":  withoutArguments(silent((*sim.Stage).Settle)),
	"hold":    {filtersForm, parseHold},
	"release": withoutArguments(silent((*sim.Stage).Release)),

	"cut":       {linksForm, parseCut},
	"heal":      withoutArguments(silent((*sim.Stage).Heal)),
	"reconnect": {"[" + linksForm + "]", parseReconnect},

	"slow":    {"n1 [log] [files] [own]", parseSlow},
	"write":   onServers((*sim.Stage).Write),
	"sync":    onServers((*sim.Stage).Sync),
	"fast":    onServers((*sim.Stage).Fast),
	"crash":   {"n1 … [keeping or killed]", parseCrash},
	"start":   {"n1 … [noticed]", parseStart},
	"wipe":    onServers((*sim.Stage).Wipe),
	"destroy": onServers((*sim.Stage).Destroy),

	"set":      {"n1 KEY=VALUE [ttl=30] [session=2 slot=0 seq=1]", parseSet},
	"get":      onKey((*sim.Stage).Get),
	"del":      onKey((*sim.Stage).Del),
	"renew":    onKey((*sim.Stage).Renew),
	"open":     {"n1", parseOpen},
	"add":      aboutPeer((*sim.Stage).Add),
	"remove":   aboutPeer((*sim.Stage).Remove),
	"transfer": {"to n2 at n1", parseTransfer},
	"raise":    onServers((*sim.Stage).Raise),

	"logs":       withoutArguments((*sim.Stage).Logs),
	"status":     withoutArguments((*sim.Stage).Status),
	"messages":   withoutArguments((*sim.Stage).Messages),
	"progress":   {"n1", parseProgress},
	"breakpoint": withoutArguments(silent(breakpoint)),
}

// queries are the commands that change nothing.
var queries = []string{"logs", "status", "messages", "progress", "breakpoint"}

// breakpoint does nothing. A debugger that breaks here stops wherever a script has the command "breakpoint".
func breakpoint(*sim.Stage) {}
