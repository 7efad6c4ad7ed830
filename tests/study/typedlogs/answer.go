// Package typedlogs answers a student's questions about a picture of logs: whether they can occur, who can win the next
// election, which entries can be lost, and how a winner repairs the logs. The elections run on the production code.
// The answers call the servers n1, n2 and so on, and the playground's page substitutes the student's labels.
//
//   - parse.go: the steps from the typed text to the servers. Read it before the next four files.
//   - rows.go: a plain row: its remarks, its label and its terms.
//   - header.go: the row of indexes.
//   - entries.go: rich entries, which hold an index or a command beside the term.
//   - lablines.go: the lines in which the lab's test reports the nodes' logs.
//   - readings.go: the notes about text that is ignored, or that has a second meaning.
//   - cluster.go: the servers, and the command that starts them.
//   - log.go: the rules for logs, and the proof that entries are never lost.
//   - election.go: the film of one candidate, and what it shows.
//   - tree.go: the logs that a server can have had earlier.
//   - search.go: the search for a history that ends in the typed logs.
//   - history.go: that history in words, or the reason why none exists.
//   - answer.go: the answers, and the fate of each entry.
package typedlogs

import (
	"fmt"
	"slices"

	"dbdb/raft"
	"dbdb/tests/sim/play"
)

// Answer holds notes, and either a mistake or all other fields.
type Answer struct {
	Mistake   string            `json:"mistake,omitempty"`
	Notes     []string          `json:"notes"` // how the text was read, where it left a choice
	First     int               `json:"first"` // the index of the first typed entries
	Servers   []Server          `json:"servers"`
	Term      raft.Term         `json:"term"` // the term in which all servers begin
	Quorum    int               `json:"quorum"`
	Origin    Claim             `json:"origin"`
	History   []Event           `json:"history,omitempty"`
	Elections []Claim           `json:"elections,omitempty"`
	Fates     []Claim           `json:"fates,omitempty"`
	Repairs   []Claim           `json:"repairs,omitempty"`
	Scripts   map[string]string `json:"scripts"` // by the name of their film
}

// Claim is a statement about the logs.
type Claim struct {
	// Verdict is wins or loses for a server; safe, losable or undecided for entries; and possible, impossible or undecided for all logs.
	Verdict   string   `json:"verdict"`
	Text      string   `json:"text"`
	Reasons   []string `json:"reasons"`
	Entries   []string `json:"entries,omitempty"` // the entries that the claim is about, each as index@term
	Film      string   `json:"film,omitempty"`
	Step      int      `json:"step"` // the step at which the film opens
	Followers []Repair `json:"followers"`
}

// Repair says what a new leader does to the log of a follower.
type Repair struct {
	Name     string `json:"name"`
	IsDown   bool   `json:"down"`
	Rejected []int  `json:"rejected"` // the prevLogIndex of each rejected request
	Accepted int    `json:"accepted"`
	Deleted  string `json:"deleted"`
	Received string `json:"received"`
}

// Serve responds to a request of the page with an Answer or a film, to be encoded as JSON.
func Serve(camera *play.Camera, r play.Request) any {
	if r.IsLogs {
		return Ask(r.Script)
	}
	return camera.Serve(r)
}

// Ask answers the questions about typed logs.
func Ask(text string) Answer {
	p, err := parse(text)
	if err != nil {
		return Answer{Mistake: err.Error(), Notes: p.notes}
	}
	c := cluster(p.servers)
	a := Answer{Notes: p.notes, First: p.first, Servers: c, Term: c.term(), Quorum: c.quorum(), Scripts: map[string]string{}}
	var wins []*election
	for k := range c {
		e := c.elect(k, c[k].IsDown)
		a.Scripts[e.film] = e.script
		a.Elections = append(a.Elections, e.outcome())
		if e.isWon() && !e.restartsFirst {
			a.Repairs = append(a.Repairs, e.repair())
		}
		if !e.isWon() && !e.restartsFirst && len(c.down()) > 0 {
			e = c.elect(k, true) // The votes of the crashed servers may still elect this candidate.
			a.Scripts[e.film] = e.script
			if e.isWon() {
				a.Elections[k].Text = fmt.Sprintf("%s cannot win now, but can%s.", name(k), e.condition())
			}
		}
		if e.broken != nil {
			return Answer{Mistake: fmt.Sprintf("the servers' code fails the check %q: %s", e.broken.Promise, e.broken.Detail)}
		}
		if e.isWon() {
			wins = append(wins, e)
		}
	}
	a.Fates = c.fates(p.first, wins)
	a.Origin, a.History = c.origin()
	return a
}

// fates returns claims that cover each entry from the index start on once. Neighbors that the same servers hold share a claim.
func (c cluster) fates(start int, wins []*election) (claims []Claim) {
	safe := c.safePrefix()
	if len(safe) >= start {
		claims = append(claims, c.neverLost(safe, start, simplest(wins)))
	}
	for k, s := range c {
		first := s.Log.shared(safe) + 1
		for last := first; last <= len(s.Log); last++ {
			holders := c.holders(s.Log[:last])
			if last < len(s.Log) && slices.Equal(holders, c.holders(s.Log[:last+1])) {
				continue
			}
			if holders[0] == k {
				claims = append(claims, c.atRisk(s.Log[:last], first, wins))
			}
			first = last + 1
		}
	}
	return claims
}

func (c cluster) neverLost(prefix Log, first int, example *election) Claim {
	claim := aboutEntries(prefix, first, "safe", "can never be lost")
	claim.Film = example.film
	claim.Reasons = []string{"All logs agree up to there, so no later leader has anything else to put there."}
	if holders := c.holders(prefix); len(holders) < len(c) {
		claim.Reasons = []string{
			fmt.Sprintf("Entry %d of term %d is on %s, and every majority includes such a server.", len(prefix), prefix.lastTerm(), names(holders)),
			"Every other log is less up-to-date than that entry, so it gets no vote there.",
			"The next leader therefore has the entry, and can only spread it. So the same holds in every later election.",
		}
	}
	return claim
}

// atRisk judges the entries of a log from the index first on, which are not proved safe.
func (c cluster) atRisk(log Log, first int, wins []*election) Claim {
	var erasers, keepers []*election
	for _, e := range wins {
		if c[e.candidate].Log.has(log) {
			keepers = append(keepers, e)
		} else {
			erasers = append(erasers, e)
		}
	}
	if len(erasers) == 0 {
		claim := aboutEntries(log, first, "undecided", "may or may not be safe")
		claim.Reasons = []string{"No winner of the next election deletes this part of the log.",
			"But a server without it has an entry of a later term, and might win after a repair that stops halfway.",
			"This page does not search those later elections."}
		return claim
	}
	e := simplest(erasers)
	predicate, survival := c.prospect(log, keepers)
	claim := aboutEntries(log, first, "losable", predicate)
	claim.Film = e.film
	claim.Reasons = []string{
		fmt.Sprintf("%s has no copy, and can win%s. It then overwrites what is on %s.", name(e.candidate), e.condition(), names(c.holders(log))),
		survival,
	}
	return claim
}

// prospect says whether the last entry of a log, which can be overwritten, can also still be committed.
func (c cluster) prospect(log Log, keepers []*election) (predicate, reason string) {
	const either = "can still be overwritten, or committed"
	if len(keepers) > 0 {
		keeper := simplest(keepers)
		return either, fmt.Sprintf("If instead a server with a copy wins, as %s can%s, it keeps that copy, and commits it with an entry of its own term.", name(keeper.candidate), keeper.condition())
	}
	floor := c.electionFloor()
	for _, k := range c.holders(log) {
		if !c[k].Log.isBehind(floor) {
			return either, fmt.Sprintf("No possible winner of the next election has a copy. But repairs that stop halfway can make the voters’ "+
				"logs less up-to-date. Then %s can win a later election, and commit its copy.", name(k))
		}
	}
	return "can still be overwritten, and can never be committed",
		"No server with a copy can win any later election: too many logs stay more up-to-date, whatever a leader sends them."
}

// simplest prefers an election for which no server has to restart.
func simplest(elections []*election) *election {
	k := slices.IndexFunc(elections, func(e *election) bool { return !e.restartsFirst })
	return elections[max(k, 0)]
}

// aboutEntries begins a claim about the entries of a log from the index first on.
func aboutEntries(log Log, first int, verdict, predicate string) Claim {
	terms := counted("term", "terms", int(log[first-1]), int(log.lastTerm()))
	claim := Claim{Verdict: verdict, Text: fmt.Sprintf("%s (%s) %s.", counted("Entry", "Entries", first, len(log)), terms, predicate)}
	for index := first; index <= len(log); index++ {
		claim.Entries = append(claim.Entries, fmt.Sprintf("%d@%d", index, log[index-1]))
	}
	return claim
}

// span formats a range, which may be empty, as in "4–6".
func span(first, last int) string {
	switch {
	case first > last:
		return ""
	case first == last:
		return fmt.Sprint(first)
	}
	return fmt.Sprintf("%d–%d", first, last)
}

func counted(singular, plural string, first, last int) string {
	if first == last {
		return singular + " " + span(first, last)
	}
	return plural + " " + span(first, last)
}
