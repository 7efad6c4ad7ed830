package typedlogs

import (
	"fmt"
	"slices"
	"strings"

	"dbdb/cmd/playground/filming"
)

// This file plays one candidate's election on the real Raft code. It writes a script of package play line by line, and
// runs each line at once, because the next line depends on what has happened. The page can replay the finished script.
//
// A camera runs a script and records a film, which has one step for each command. In a script, # begins a comment for
// the student, and "quietly" marks a command that is only setup.

// election is a run in which one candidate times out first, and repairs all logs if it wins.
type election struct {
	cluster   cluster
	candidate int
	restart   restartTime

	filmName string // the name by which a claim links to this run
	script   string
	camera   filming.Camera

	// These fields hold what the script has done so far.
	steps       []filming.Step   // the state after each command of the script
	failedCheck *filming.Verdict // nil, unless a bug in the Raft code has made a safety check fail
	decidedAt   int              // the step at which the election is over, and no repair has begun
}

// restartTime says whether the crashed servers restart before the election, and so can vote, or after it.
type restartTime int

const (
	restartAfterElection restartTime = iota
	restartBeforeElection
)

// elect plays the election of a candidate, and the repairs that follow if the candidate wins.
func (c cluster) elect(candidate int, restart restartTime) *election {
	e := &election{cluster: c, candidate: candidate, restart: restart, filmName: name(candidate)}
	defer e.camera.Close()
	if e.restartsFirst() {
		e.filmName += "-after-restart"
	}
	e.playStart()
	e.playVotes()
	if e.isWon() {
		e.playRepairs()
	} else {
		e.play("# %s has lost, and no log has changed.", name(candidate))
	}
	return e
}

func (e *election) isWon() bool {
	return e.steps[e.decidedAt].Servers[e.candidate].Role == "leader"
}

// restartsFirst reports whether the crashed servers restart before this election.
func (e *election) restartsFirst() bool { return e.restart == restartBeforeElection }

// playStart creates the servers with the typed logs, and crashes the servers that are down.
func (e *election) playStart() {
	c := e.cluster
	e.play("# These are your logs. The servers are followers in term %d, and know of no commit yet.\n%s",
		c.startTerm(), c.clusterCommand())
	if len(c.down()) > 0 {
		e.play("crash %s quietly", e.crashedNames())
	}
	if e.restartsFirst() {
		e.play("# A crashed server restarts with its log.\nstart %s", e.crashedNames())
	}
}

// playVotes lets the candidate time out, and collect its votes.
func (e *election) playVotes() {
	e.play("timeout %s", name(e.candidate))
	e.deliver("RequestVote")
	e.deliver("RequestVoteReply")
	e.decidedAt = len(e.steps) - 1
	if e.isWon() { // The winner's first heartbeats change no log, so they count as a part of the election.
		e.play("deliver Heartbeat quietly\ndeliver HeartbeatReply quietly")
		e.decidedAt = len(e.steps) - 1
	}
}

// playRepairs lets the winner replicate its log, until every server has that log and has committed it.
func (e *election) playRepairs() {
	leader := name(e.candidate)
	for {
		delivered := e.deliver("AppendEntries")
		if !delivered {
			break
		}
		e.deliver("AppendEntriesReply")
	}
	if len(e.cluster.down()) > 0 && !e.restartsFirst() {
		e.play("# A crashed server restarts with its old log, and the leader tries again.\nstart %s", e.crashedNames())
		// The requests that went to the crashed servers time out, and a heartbeat makes the leader send again.
		e.play("expire quietly\nheartbeat %s quietly\nsettle", leader)
	}
	e.play("# Every log now equals the log of %s. "+
		"Its no-op is on a majority, which commits all entries before it too.", leader)
	leaderLog := e.cluster[e.candidate].Log
	for server, s := range e.cluster {
		kept := s.Log.commonPrefixLen(leaderLog)
		if kept < len(s.Log) {
			e.play("# %s has lost its old %s.", name(server), entriesAfter(s.Log, kept))
		}
	}
	e.play("heartbeat %s\nsettle quietly", leader) // The heartbeat tells the followers the new commitIndex.
}

// play adds lines to the script, and runs them. The camera does not run the earlier lines again.
func (e *election) play(format string, args ...any) {
	e.script += fmt.Sprintf(format, args...) + "\n"
	film := e.camera.Film(e.script)
	e.steps, e.failedCheck = film.Steps, film.Failure
}

// deliver delivers the messages of one type that are in flight, and reports whether it has delivered any.
func (e *election) deliver(messageType string) bool {
	hasType := func(m filming.Message) bool { return m.Label == messageType }
	inFlight := e.steps[len(e.steps)-1].InFlight
	if !slices.ContainsFunc(inFlight, hasType) {
		return false
	}
	before := len(e.steps)
	e.play("deliver %s", messageType)
	return len(e.steps) > before // After a failed check, a script runs no further step.
}

// crashedNames returns the servers that are down as the arguments of a command, as in "n1 n4".
func (e *election) crashedNames() string { return strings.Join(names(e.cluster.down()), " ") }

// clusterCommand returns the command that creates the servers, as in "cluster 3 bare-logs term=3 n1=(1,2) n2=(1)".
// With bare-logs, the logs hold exactly the given entries, so the film uses the student's indexes.
func (c cluster) clusterCommand() string {
	command := fmt.Sprintf("cluster %d bare-logs term=%d", len(c), c.startTerm())
	for server, s := range c {
		var terms []string
		for _, term := range s.Log {
			terms = append(terms, fmt.Sprint(term))
		}
		if len(terms) > 0 {
			command += fmt.Sprintf(" %s=(%s)", name(server), strings.Join(terms, ","))
		}
	}
	return command
}
