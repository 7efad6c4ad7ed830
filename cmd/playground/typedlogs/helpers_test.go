package typedlogs

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// This file holds what several test files share: an example, and short forms of an answer that are easy to compare.

// figure7 holds the logs of the Raft paper's Figure 7, after its leader has crashed.
const figure7 = `leader: 1 1 1 4 4 5 5 6 6 6 down
(a) 1 1 1 4 4 5 5 6 6
(b) 1 1 1 4
(c) 1 1 1 4 4 5 5 6 6 6 6
(d) 1 1 1 4 4 5 5 6 6 6 7 7
(e) 1 1 1 4 4 4 4
(f) 1 1 1 2 2 2 3 3 3 3 3`

// reading is what the parser makes of a text.
type reading struct {
	// logs holds the typed terms of all servers, as in "1 2 / 1 / -", where a dash is an empty log.
	// If the logs begin after index 1, it says so, as in "from 10: 3 4 / 3".
	logs  string
	notes string // joined by spaces
}

// mustRead parses a text, and fails the test if the text has a mistake.
func mustRead(t *testing.T, text string) reading {
	t.Helper()
	p, err := parse(text)
	require.NoError(t, err, text)
	var logs []string
	for _, s := range p.servers {
		terms := strings.Trim(fmt.Sprint(s.Log[p.firstIndex-1:]), "[]")
		if terms == "" {
			terms = "-"
		}
		logs = append(logs, terms)
	}
	r := reading{logs: strings.Join(logs, " / "), notes: strings.Join(p.notes, " ")}
	if p.firstIndex != 1 {
		r.logs = fmt.Sprintf("from %d: %s", p.firstIndex, r.logs)
	}
	return r
}

// lines joins its arguments into a text of several lines.
func lines(each ...string) string { return strings.Join(each, "\n") }

// winners returns the labels of the servers that can win the next election.
func winners(a Answer) []string {
	var labels []string
	for server, claim := range a.Elections {
		if claim.Verdict == verdictWins {
			labels = append(labels, a.Servers[server].Label)
		}
	}
	return labels
}

// entriesJudged returns the entries that get a verdict, each as index@term, as in "1@1 2@4".
func entriesJudged(a Answer, verdict Verdict) string {
	var entries []string
	for _, claim := range a.Fates {
		if claim.Verdict == verdict {
			entries = append(entries, claim.Entries...)
		}
	}
	return strings.Join(entries, " ")
}

// fullText returns the text of a claim, followed by its reasons.
func fullText(claim Claim) string { return claim.Text + " " + strings.Join(claim.Reasons, " ") }
