package typedlogs

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests the answers about elections and entries on examples that can be checked by hand. In a text, a slash
// separates the logs. The answers call the servers n1, n2 and so on, and write an entry as index@term.

func TestFigure7(t *testing.T) {
	const serverA = 1 // The crashed leader is server 0.

	a := Ask(figure7)

	assert.Equal(t, []string{"(a)", "(c)", "(d)"}, winners(a))
	assert.Equal(t, "1@1 2@1 3@1 4@4 5@4 6@5 7@5 8@6 9@6", entriesJudged(a, verdictSafe))
	assert.Empty(t, entriesJudged(a, verdictUndecided))
	assert.Equal(t, []string{
		"It gets 4 of 7 votes, from n2, n3, n6 and n7.",
		"It is refused by n5, whose last term is later.",
		"It is refused by n4, whose log is longer with the same last term.",
	}, a.Elections[serverA].Reasons)

	repairsByA := a.Repairs[0] // (a) is the first of the winners.
	repairOfE := Repair{Name: "n6", Rejected: []int{9, 7}, Accepted: 5, Deleted: "6–7", Received: "6–10"}
	assert.Contains(t, repairsByA.Followers, repairOfE)

	checkFilms(t, figure7) // Each claim must also be true of its run on the real Raft code.
}

// In Figure 8 (c), entry 2@2 is on a majority, and S5 can still overwrite it.
func TestFigure8EntryOnAMajorityCanBeLost(t *testing.T) {
	a := Ask("S1: 1 2 4 down / S2: 1 2 / S3: 1 2 / S4: 1 / S5: 1 3")

	assert.Equal(t, []string{"S2", "S3", "S5"}, winners(a))
	assert.Equal(t, "2@2 3@4 2@3", entriesJudged(a, verdictLosable))
}

// In Figure 8 (e), an entry of term 4 is on a majority too, so S5 cannot win.
func TestFigure8EntryOfTheLeadersTermMakesEarlierEntriesSafe(t *testing.T) {
	a := Ask("S1: 1 2 4 down / S2: 1 2 4 / S3: 1 2 4 / S4: 1 / S5: 1 3")

	assert.Equal(t, []string{"S2", "S3"}, winners(a))
	assert.Equal(t, "1@1 2@2 3@4", entriesJudged(a, verdictSafe))
}

func TestCrashedServerMayReturnAndOverwrite(t *testing.T) {
	a := Ask("1 2 / 1 2 / 1 3 down")

	const want = "n3 has no copy, and can win after a restart of n3. It then overwrites what is on n1 and n2."
	assert.Contains(t, firstLosable(t, a).Reasons, want)
}

func TestElectionSaysWhenAWinNeedsARestart(t *testing.T) {
	const n3 = 2

	a := Ask("1 1 down / 1 1 / 1 / 1 / 1 down")

	assert.Equal(t, "n3 cannot win now, but can after a restart of n1 and n5.", a.Elections[n3].Text)
}

// Entry 1@1 survives the next election, but is not safe: n1 can win and cut the log of n2 to 1 1, and then n3 can win.
func TestSurvivingOneElectionIsNotEnough(t *testing.T) {
	const (
		oneElection  = 1
		twoElections = 2
		firstEntry   = "1"
	)
	// Brute force confirms the premise. Its model writes each log as a string of terms (see model_test.go).
	logs := model{"113", "14", "2"}
	require.False(t, canLose(logs, firstEntry, oneElection))
	require.True(t, canLose(logs, firstEntry, twoElections))

	a := Ask("1 1 3 / 1 4 / 2")

	assert.Equal(t, "1@1", entriesJudged(a, verdictUndecided))
}

func TestLosableEntrySaysWhetherItCanBeCommitted(t *testing.T) {
	tests := []struct{ name, text, wantPattern string }{
		{
			name:        "its holder can win now",
			text:        "1 2 / 1 3 / 1",
			wantPattern: "overwritten, or committed.* as n1 can",
		},
		{
			name:        "its holder can win after a restart",
			text:        "1 2 down / 1 / 1",
			wantPattern: "overwritten, or committed.* as n1 can after a restart of n1",
		},
		{
			name:        "its holder can win later",
			text:        "2 / 1 1 3 / 1 4",
			wantPattern: "overwritten, or committed.* n1 can win a later election",
		},
		{
			name:        "its holder can never win",
			text:        "1 2 / 1 3 / 1 3",
			wantPattern: "overwritten, and can never be committed",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			claim := firstLosable(t, Ask(test.text))
			assert.Regexp(t, test.wantPattern, fullText(claim))
		})
	}
}

func TestLogsMayBeginAtALaterIndex(t *testing.T) {
	const wantNote = "The logs begin at index 10. " +
		"The answers assume that all servers have the same entries before it, of term 3."
	texts := []string{
		lines(
			"    10   11   12   13   14   15",
			"S1: 3",
			"S2: 3    3    4",
			"S3: 3    3    5",
		),
		"index: 10 11 12\nS1: 3\nS2: 3 3 4\nS3: 3 3 5",
	}
	for _, text := range texts {
		a := Ask(text)

		require.Empty(t, a.Mistake, text)
		assert.Contains(t, a.Notes, wantNote, text)
		assert.Equal(t, "10@3 11@3", entriesJudged(a, verdictSafe), text)
		assert.Equal(t, "12@4 12@5", entriesJudged(a, verdictLosable), text)
		assert.Equal(t, "If n2 wins, it keeps its log, and appends a no-op at index 13.", a.Repairs[0].Text, text)
		assert.Equal(t, verdictPossible, checkedVerdict(t, a.Servers), text)
	}
}

func TestFilmsCanBeginAtTheHighestFirstIndex(t *testing.T) {
	checkFilms(t, fmt.Sprintf("index: %d\nS1: 3\nS2: 3 3 4\nS3: 3 5", maxFirstIndex))
}

// firstLosable returns the first claim that some entries can be overwritten.
func firstLosable(t *testing.T, a Answer) Claim {
	t.Helper()
	k := slices.IndexFunc(a.Fates, func(c Claim) bool { return c.Verdict == verdictLosable })
	require.GreaterOrEqual(t, k, 0, "no entry is losable")
	return a.Fates[k]
}
