package typedlogs

import (
	"fmt"

	"dbdb/cmd/playground/filming"
	"dbdb/raft"
)

// This file is the package's interface. It collects all claims about the typed logs in one Answer. Many claims link to
// a film: the recorded run of a script on the real Raft code, which the playground's page can show.

// Ask reads the logs in a text, and answers the questions about them.
func Ask(text string) Answer {
	parsed, err := parse(text)
	if err != nil {
		return Answer{Mistake: err.Error(), Notes: parsed.notes}
	}
	c := cluster(parsed.servers)
	a := Answer{
		Notes:   parsed.notes,
		First:   parsed.firstIndex,
		Servers: c,
		Term:    c.startTerm(),
		Quorum:  c.quorum(),
		Scripts: map[string]string{},
	}
	var wins []*election
	for candidate := range c {
		e := a.addElection(c, candidate)
		if failed := e.failedCheck; failed != nil {
			mistake := fmt.Sprintf("the servers' code fails the check %q: %s", failed.Check, failed.Detail)
			return Answer{Mistake: mistake}
		}
		if e.isWon() {
			wins = append(wins, e)
		}
	}
	a.Fates = c.fates(parsed.firstIndex, wins)
	a.Origin, a.History = c.judgeWhetherLogsCanOccur()
	return a
}

// addElection lets a server run for leader, and adds the claims and the scripts to the answer. If a running candidate
// loses while servers are down, it runs again with those servers restarted. addElection returns the last election.
func (a *Answer) addElection(c cluster, candidate int) *election {
	restart := restartAfterElection
	if c[candidate].IsDown { // A crashed server can run only once it is back.
		restart = restartBeforeElection
	}
	e := c.elect(candidate, restart)
	a.Scripts[e.filmName] = e.script
	outcome := e.outcome()
	switch {
	case c[candidate].IsDown: // The answer lists only the repairs of servers that can win now.
	case e.isWon():
		a.Repairs = append(a.Repairs, e.repair())
	case len(c.down()) > 0:
		e = c.elect(candidate, restartBeforeElection)
		a.Scripts[e.filmName] = e.script
		if e.isWon() {
			outcome.Text = fmt.Sprintf("%s cannot win now, but can%s.", name(candidate), e.restartClause())
		}
	}
	a.Elections = append(a.Elections, outcome)
	return e
}

// Serve responds to a request of the playground's page, which holds either typed logs or a script. The result is an
// Answer for logs, and a *filming.Film for a script. The caller encodes it as JSON.
func Serve(camera *filming.Camera, r filming.Request) any {
	if r.IsLogs {
		return Ask(r.Script)
	}
	return camera.Serve(r)
}

// Answer is everything that the page shows about a text. Mistake says why a text gets no answers. If it is set, all
// other fields but Notes are empty.
type Answer struct {
	Mistake   string            `json:"mistake,omitempty"`
	Notes     []string          `json:"notes"` // how the text was read, where it left a choice
	First     int               `json:"first"` // the index of the first typed entries
	Servers   []Server          `json:"servers"`
	Term      raft.Term         `json:"term"` // the term in which all servers begin
	Quorum    int               `json:"quorum"`
	Origin    Claim             `json:"origin"`              // whether the logs can occur
	History   []Event           `json:"history,omitempty"`   // how they can occur
	Elections []Claim           `json:"elections,omitempty"` // for each server, whether it can win
	Fates     []Claim           `json:"fates,omitempty"`     // which entries can be lost
	Repairs   []Claim           `json:"repairs,omitempty"`   // for each possible winner, what it does to the other logs
	Scripts   map[string]string `json:"scripts"`             // the script of each film, by the film's name
}

// Claim is a statement about the logs.
type Claim struct {
	Verdict   Verdict  `json:"verdict"`
	Text      string   `json:"text"`
	Reasons   []string `json:"reasons"`
	Entries   []string `json:"entries,omitempty"` // the entries that the claim is about, each as index@term
	Film      string   `json:"film,omitempty"`    // the name of the film that shows the claim
	Step      int      `json:"step"`              // the step of the film that the page shows first
	Followers []Repair `json:"followers"`         // set only in Answer.Repairs
}

// Verdict sums up a claim in one word.
type Verdict string

const (
	// A candidate wins or loses the next election.
	verdictWins  Verdict = "wins"
	verdictLoses Verdict = "loses"

	// An entry is safe for ever, or a winner of the next election can overwrite it.
	verdictSafe    Verdict = "safe"
	verdictLosable Verdict = "losable"

	// The logs as a whole can occur, or they cannot.
	verdictPossible   Verdict = "possible"
	verdictImpossible Verdict = "impossible"

	// There is no proof either way, for an entry or for the logs as a whole.
	verdictUndecided Verdict = "undecided"
)

// Repair says what a new leader does to the log of a follower.
type Repair struct {
	Name     string `json:"name"`
	IsDown   bool   `json:"down"`
	Rejected []int  `json:"rejected"` // the prevLogIndex of each rejected request
	Accepted int    `json:"accepted"` // the prevLogIndex of the first accepted request
	Deleted  string `json:"deleted"`  // a range of indexes, such as "6–7", or empty
	Received string `json:"received"` // a range of indexes, which ends with the leader's no-op
}
