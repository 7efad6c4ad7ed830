package explore

import "fmt"

// Level sets the bounds of a search. Everything that can happen within them happens.
type Level struct {
	Name        string
	Voters      int  // servers in the first configuration
	Spares      int  // servers outside of it, which a leader may add
	Terms       int  // the newest term; a cluster starts in term 1
	Commands    int  // in a log
	Changes     int  // membership changes that a leader is asked for
	OnlyLearner bool // whether the only change is that the leader of term 2 adds a learner, which stays one
	Crashes     int  // each loses what the disk has not synced
	InFlight    int  // messages that will arrive; any number may get lost
	PreVote     bool
	Reads       bool // whether a follower may ask for a read index
}

// Levels are the bounds that `make explore` covers. The first group takes seconds, and is part of every
// test run; the second takes a few minutes.
var Levels = []Level{
	{Name: "even", Voters: 4, Terms: 2, InFlight: 2},
	{Name: "elections", Voters: 3, Terms: 3, InFlight: 2},
	{Name: "pre-vote", Voters: 3, Terms: 2, InFlight: 1, PreVote: true},
	{Name: "commands", Voters: 3, Terms: 2, Commands: 2, InFlight: 2},
	{Name: "crash", Voters: 3, Terms: 2, Crashes: 1, InFlight: 2},
	{Name: "alone", Voters: 1, Spares: 1, Terms: 3, Changes: 1, Crashes: 1, InFlight: 1, Reads: true},
	{Name: "add", Voters: 2, Spares: 1, Terms: 3, Changes: 1, InFlight: 1, Reads: true},
	{Name: "reads", Voters: 3, Terms: 3, Commands: 1, InFlight: 1, Reads: true},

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

// excludes reports whether a server's state is beyond the bounds.
func (l Level) excludes(s *server) bool {
	return int(s.Term) > l.Terms || l.OnlyLearner && s.Configuration.Voters() > l.Voters
}

// String is the bounds: "3 servers with terms ≤ 3, messages in flight ≤ 2".
func (l Level) String() string {
	text := fmt.Sprintf("%d servers with terms ≤ %d", l.servers(), l.Terms)
	for _, b := range []struct {
		most int
		of   string
	}{{l.Commands, "commands"}, {l.Changes, "membership changes"}, {l.Crashes, "crashes"}, {l.InFlight, "messages in flight"}} {
		if b.most > 0 {
			text += fmt.Sprintf(", %s ≤ %d", b.of, b.most)
		}
	}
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
