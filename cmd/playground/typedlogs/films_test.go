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

	"dbdb/cmd/playground/filming"
	"dbdb/raft"
)

// This file checks that each claim is true of the film that it links to. A film is the recorded run of a script on the
// real Raft code, so a student who follows a link must see what the claim has promised.

var filmsFlag = flag.Int("films", 60, "the number of random clusters whose films are checked")

func TestFilmsShowTheirClaims(t *testing.T) {
	// The short logs are repeated, so that servers often share entries.
	const shortLogCopies = 20
	longLogs := clusterBounds{entries: 5, terms: 6}.logs()
	shortLogs := clusterBounds{entries: 2, terms: 2}.logs()
	logs := slices.Concat(longLogs, slices.Repeat(shortLogs, shortLogCopies))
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
		isTooShortToParse := len(extended) < minServers
		if err == nil || isTooShortToParse {
			rows = extended
		}
	}
	return lines(rows...)
}

// checkFilms plays each script of the answer to a text afresh, and compares its film with the claims that link to it.
func checkFilms(t *testing.T, text string) {
	a := Ask(text)
	require.Empty(t, a.Mistake, text)
	f := filmCheck{t: t, text: text, answer: a, films: map[string][]filming.Step{}}
	for film, script := range a.Scripts {
		f.films[film] = f.playScript(script)
	}
	f.checkElections()
	f.checkFates()
	for _, claim := range a.Repairs {
		f.checkRepair(claim)
	}
}

// filmCheck holds an answer together with its films.
type filmCheck struct {
	t      *testing.T
	text   string
	answer Answer
	films  map[string][]filming.Step // by name
}

// playScript checks that a script begins with the student's logs, and runs without a failed check or a refused command.
func (f filmCheck) playScript(script string) []filming.Step {
	var camera filming.Camera
	defer camera.Close()
	film := camera.Film(script)
	require.Nil(f.t, film.Failure, script)
	for _, step := range film.Steps {
		refusal := step.Error
		require.Empty(f.t, refusal, "%s in\n%s", step.Command, script)
	}
	start := film.Steps[0]
	for server, s := range f.answer.Servers {
		require.Equal(f.t, s.Log, Log(start.Servers[server].Disk.Log), "the film must use the student's indexes")
	}
	return film.Steps
}

func (f filmCheck) lastStep(claim Claim) filming.Step {
	steps := f.films[claim.Film]
	return steps[len(steps)-1]
}

// copiesAtEnd returns how many servers have an entry at the end of a claim's film.
func (f filmCheck) copiesAtEnd(claim Claim, entry string) int {
	return countCopies(f.lastStep(claim))[entry]
}

// checkElections checks that a server is said to win exactly if it is up, and leads at the end of its film.
func (f filmCheck) checkElections() {
	for server, claim := range f.answer.Elections {
		leads := f.lastStep(claim).Servers[server].Role == "leader"
		wins := leads && !f.answer.Servers[server].IsDown
		assert.Equal(f.t, wins, claim.Verdict == verdictWins, "%s\n%s", claim.Text, f.text)
	}
}

// checkFates checks that each typed entry has exactly one claim. At the end of that claim's film, a safe entry must be
// on all servers, and a losable entry on none.
func (f filmCheck) checkFates() {
	a := f.answer
	start := f.films[a.Elections[0].Film][0] // All films begin with the same logs.
	unjudged := countCopies(start)           // Only the keys matter: they are all entries of all logs.
	for k, term := range a.Servers[0].Log[:a.First-1] {
		delete(unjudged, fmt.Sprintf("%d@%d", k+1, term)) // The student has not typed this entry.
	}
	for _, claim := range a.Fates {
		for _, entry := range claim.Entries {
			require.Contains(f.t, unjudged, entry, f.text)
			delete(unjudged, entry)
			switch claim.Verdict { // An undecided claim has no film.
			case verdictSafe:
				assert.Equal(f.t, len(a.Servers), f.copiesAtEnd(claim, entry), "%s\n%s", claim.Text, f.text)
			case verdictLosable:
				assert.Zero(f.t, f.copiesAtEnd(claim, entry), "%s\n%s", claim.Text, f.text)
			}
		}
	}
	assert.Empty(f.t, unjudged, f.text)
}

// checkRepair checks that each follower deletes and receives what the claim says, and that all servers end with the
// same log, all of it committed.
func (f filmCheck) checkRepair(claim Claim) {
	for _, follower := range claim.Followers {
		deleted, appended := logChanges(f.films[claim.Film], follower.Name)
		firstAppended := appended[0]
		assert.Equal(f.t, deleted, follower.Deleted, f.text)
		// The first accepted request carries one entry, which directly follows that request's prevLogIndex.
		assert.Equal(f.t, firstAppended-1, follower.Accepted, "a probe has one entry\n%s", f.text)
		assert.Equal(f.t, span(firstAppended, slices.Max(appended)), follower.Received, f.text)
	}
	servers := f.lastStep(claim).Servers
	for _, s := range servers {
		assert.Equal(f.t, servers[0].Log, s.Log, f.text)
		assert.EqualValues(f.t, len(s.Log), s.Commit, f.text)
	}
}

// logChanges returns the range of entries that a follower deletes in a film, and the index of each of its appends.
func logChanges(steps []filming.Step, follower string) (deleted string, appended []int) {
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
func countCopies(step filming.Step) map[string]int {
	copies := map[string]int{}
	for _, s := range step.Servers {
		for k, entry := range s.Log {
			copies[fmt.Sprintf("%d@%d", k+1, entry.Term)]++
		}
	}
	return copies
}
