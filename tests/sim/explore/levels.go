package explore

import "fmt"

// This file defines the levels, which bound the model checker's search so that it ends.

// Level is the set of bounds for one search. The search tries everything that can happen within them.
type Level struct {
	Name     string // selects the level, as in "make explore LEVEL=figure-8"
	Voters   int    // the number of servers in the initial configuration
	Spares   int    // the number of further servers, which a leader may add
	Terms    int    // the highest term; a cluster starts in term 1
	Commands int    // the limit on client commands in a leader's log
	Changes  int    // the limit on membership changes
	Crashes  int    // the limit on crashes, each of which loses a server's unsynced writes
	InFlight int    // the limit on messages in flight; lost messages do not count

	OnlyLearner bool // whether the only possible change is that the leader of term 2 adds a permanent learner
	PreVote     bool // whether the servers use pre-votes
	Reads       bool // whether a follower may ask its leader for a read index
}

// Levels lists the levels that "make explore" covers. The number of states grows steeply with each bound, so each
// level raises only the bounds that its subject needs.
var Levels = []Level{
	// These levels take seconds, and are part of every test run.
	{Name: "even", Voters: 4, Terms: 2, InFlight: 2},
	{Name: "elections", Voters: 3, Terms: 3, InFlight: 2},
	{Name: "pre-vote", Voters: 3, Terms: 2, InFlight: 1, PreVote: true},
	{Name: "commands", Voters: 3, Terms: 2, Commands: 2, InFlight: 2},
	{Name: "crash", Voters: 3, Terms: 2, Crashes: 1, InFlight: 2},
	{Name: "alone", Voters: 1, Spares: 1, Terms: 3, Changes: 1, Crashes: 1, InFlight: 1, Reads: true},
	{Name: "add", Voters: 2, Spares: 1, Terms: 3, Changes: 1, InFlight: 1, Reads: true},
	{Name: "reads", Voters: 3, Terms: 3, Commands: 1, InFlight: 1, Reads: true},

	// These levels take a few minutes.
	{Name: "learner", Voters: 3, Spares: 1, Terms: 3, Changes: 1, OnlyLearner: true, InFlight: 1, Reads: true},
	{Name: "crossing-pre-votes", Voters: 3, Terms: 2, InFlight: 2, PreVote: true},
	{Name: "figure-8", Voters: 3, Terms: 5, InFlight: 1},
	{Name: "remove", Voters: 3, Terms: 3, Changes: 2, InFlight: 1, Reads: true},
	{Name: "leaders", Voters: 3, Terms: 3, Commands: 1, InFlight: 2},
	{Name: "lost-writes", Voters: 3, Terms: 2, Commands: 1, Crashes: 1, InFlight: 2},
	{Name: "lost-votes", Voters: 3, Terms: 3, Crashes: 1, InFlight: 1},
	{Name: "even-leaders", Voters: 4, Terms: 3, InFlight: 2},
	// Real nodes always use pre-votes. The last level needs about 4 GB of memory.
	{Name: "pre-vote-reads", Voters: 3, Terms: 3, Commands: 1, InFlight: 1, PreVote: true, Reads: true},
	{Name: "pre-vote-crash", Voters: 3, Terms: 3, Crashes: 1, InFlight: 1, PreVote: true},
}

func (l Level) servers() int { return l.Voters + l.Spares }

// excludes reports whether a server's state is beyond the bounds. With OnlyLearner, the learner must
// never become a voter.
func (l Level) excludes(s *server) bool {
	hasPromotedLearner := l.OnlyLearner && s.Configuration.Voters() > l.Voters
	return int(s.Term) > l.Terms || hasPromotedLearner
}

// String describes the bounds, as in "3 servers with terms ≤ 3, messages in flight ≤ 2".
func (l Level) String() string {
	text := fmt.Sprintf("%d servers with terms ≤ %d", l.servers(), l.Terms)
	addBound := func(name string, limit int) {
		if limit > 0 {
			text += fmt.Sprintf(", %s ≤ %d", name, limit)
		}
	}
	addBound("commands", l.Commands)
	addBound("membership changes", l.Changes)
	addBound("crashes", l.Crashes)
	addBound("messages in flight", l.InFlight)
	if l.OnlyLearner {
		text += ", only a learner added in term 2"
	}
	if l.PreVote {
		text += ", pre-vote"
	}
	if l.Reads {
		text += ", a follower's read"
	}
	return text
}
