package typedlogs

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/tests/sim/play"
)

// This file checks that each claim is true of the film that it links to. A film is the recorded run of a script on the
// real Raft code, so a student who follows a link must see what the claim has promised.

var filmsFlag = flag.Int("films", 60, "the number of random clusters whose films are checked")

func TestFilmsShowTheirClaims(t *testing.T) {
	// The short logs are repeated, so that servers often share entries.
	longLogs := size{entries: 5, terms: 6}.logs()
	shortLogs := size{entries: 2, terms: 2}.logs()
	logs := slices.Concat(longLogs, slices.Repeat(shortLogs, 20))
	for seed := range *filmsFlag {
		r := rand.New(rand.NewPCG(uint64(seed), 0))
		checkFilms(t, randomText(r, logs))
	}
}

// randomText returns a text with some of the given logs, which together break no rule.
func randomText(r *rand.Rand, logs []string) string {
	const downOneIn = 5
	servers := minServers + r.IntN(maxServers-minServers+1)
	var rows []string
	for len(rows) < servers {
		row := model{logs[r.IntN(len(logs))]}.String()
		if r.IntN(downOneIn) == 0 {
			row += " down"
		}
		extended := append(slices.Clone(rows), row)
		_, err := parse(lines(extended...))
		if err == nil || len(extended) < minServers { // The parser rejects any text with too few servers.
			rows = extended
		}
	}
	return lines(rows...)
}

// checkFilms plays each script of the answer to a text afresh, and compares its film with the claims that link to it.
func checkFilms(t *testing.T, text string) {
	a := Ask(text)
	require.Empty(t, a.Mistake, text)
	c := filmCheck{t: t, text: text, answer: a, films: map[string][]play.Step{}}
	for film, script := range a.Scripts {
		c.films[film] = c.playScript(script)
	}
	c.checkElections()
	c.checkFates()
	for _, claim := range a.Repairs {
		c.checkRepair(claim)
	}
}

// filmCheck holds an answer together with its films.
type filmCheck struct {
	t      *testing.T
	text   string
	answer Answer
	films  map[string][]play.Step // by name
}

// playScript checks that a script begins with the student's logs, and runs without a failed check or a refused command.
func (c filmCheck) playScript(script string) []play.Step {
	var camera play.Camera
	defer camera.Close()
	film := camera.Film(script)
	require.Nil(c.t, film.Broken, script)
	for _, step := range film.Steps {
		require.Empty(c.t, step.Answer, "%s in\n%s", step.Command, script)
	}
	start := film.Steps[0]
	for server, s := range c.answer.Servers {
		require.Equal(c.t, s.Log, Log(start.Servers[server].Disk.Log), "the film must use the student's indexes")
	}
	return film.Steps
}

func (c filmCheck) lastStep(claim Claim) play.Step {
	steps := c.films[claim.Film]
	return steps[len(steps)-1]
}

// checkElections checks that a server is said to win exactly if it is up, and leads at the end of its film.
func (c filmCheck) checkElections() {
	for server, claim := range c.answer.Elections {
		leads := c.lastStep(claim).Servers[server].Role == "leader"
		wins := leads && !c.answer.Servers[server].IsDown
		assert.Equal(c.t, wins, claim.Verdict == verdictWins, "%s\n%s", claim.Text, c.text)
	}
}

// checkFates checks that each typed entry has exactly one claim. At the end of that claim's film, a safe entry must be
// on all servers, and a losable entry on none.
func (c filmCheck) checkFates() {
	a := c.answer
	start := c.films[a.Elections[0].Film][0] // All films begin with the same logs.
	unjudged := countCopies(start)
	for k, term := range a.Servers[0].Log[:a.First-1] {
		delete(unjudged, fmt.Sprintf("%d@%d", k+1, term)) // The student has not typed this entry.
	}
	for _, claim := range a.Fates {
		for _, entry := range claim.Entries {
			require.Contains(c.t, unjudged, entry, c.text)
			delete(unjudged, entry)
			switch claim.Verdict {
			case verdictSafe:
				assert.Equal(c.t, len(a.Servers), countCopies(c.lastStep(claim))[entry], "%s\n%s", claim.Text, c.text)
			case verdictLosable:
				assert.Zero(c.t, countCopies(c.lastStep(claim))[entry], "%s\n%s", claim.Text, c.text)
			}
		}
	}
	assert.Empty(c.t, unjudged, c.text)
}

// checkRepair checks that each follower deletes and receives what the claim says, and that all servers end with the
// same log, all of it committed.
func (c filmCheck) checkRepair(claim Claim) {
	for _, follower := range claim.Followers {
		deleted, appended := logChanges(c.films[claim.Film], follower.Name)
		firstAppended := appended[0]
		assert.Equal(c.t, deleted, follower.Deleted, c.text)
		assert.Equal(c.t, firstAppended-1, follower.Accepted, "a probe has one entry\n%s", c.text)
		assert.Equal(c.t, span(firstAppended, slices.Max(appended)), follower.Received, c.text)
	}
	servers := c.lastStep(claim).Servers
	for _, s := range servers {
		assert.Equal(c.t, servers[0].Log, s.Log, c.text)
		assert.EqualValues(c.t, len(s.Log), s.Commit, c.text)
	}
}

// logChanges returns the range of entries that a follower deletes in a film, and the index of each of its appends.
func logChanges(steps []play.Step, follower string) (deleted string, appended []int) {
	var deletions []string
	for _, step := range steps {
		for _, event := range step.Events {
			server := event.At - 1 // A film counts the servers from 1.
			if name(server) != follower {
				continue
			}
			switch event.Rule {
			case string(raft.RuleTruncate):
				typedLength := len(steps[0].Servers[server].Log)
				deletions = append(deletions, span(event.Index, typedLength))
			case string(raft.RuleAppend):
				appended = append(appended, event.Index)
			}
		}
	}
	return strings.Join(deletions, " and "), appended
}

// countCopies returns how many servers have each entry. The keys are index@term.
func countCopies(step play.Step) map[string]int {
	copies := map[string]int{}
	for _, s := range step.Servers {
		for k, entry := range s.Log {
			copies[fmt.Sprintf("%d@%d", k+1, entry.Term)]++
		}
	}
	return copies
}
