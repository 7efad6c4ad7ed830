package typedlogs

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
)

// This file checks a history, which is the answer's account of how the typed logs can have come about. Like a careful
// student, it reads only the printed sentences, follows them from empty logs on, and checks each against Figure 2.

var (
	// electionSentence matches "n1 wins with the votes of n1 and n2, and appends entries 2–3".
	electionSentence = regexp.MustCompile(`^n(\d) wins with the votes of (.*), and appends (?:nothing|entr\w+ ([\d–]+))$`)
	// sendingSentence matches "It sends n2 and n3 entries 2–3, replacing the old entry 2".
	sendingSentence = regexp.MustCompile(`^It sends (.*?) entr\w+ ([\d–]+)(?:, replacing the old entr\w+ ([\d–]+))?$`)
)

// checkedVerdict returns the verdict on whether the logs can occur. If they can, it fails the test unless their history
// obeys the paper, and ends in exactly these logs.
func checkedVerdict(t *testing.T, c cluster) Verdict {
	t.Helper()
	claim, history := c.judgeWhetherLogsCanOccur()
	if claim.Verdict != verdictPossible {
		return claim.Verdict
	}
	r := newReplay(t, len(c))
	for _, event := range history {
		r.playTerm(event)
	}
	for server, s := range c {
		withoutDummy := r.logs[server+1][1:]
		require.Equal(t, s.Log, Log(withoutDummy), "%v", history)
	}
	return claim.Verdict
}

// replay is a cluster that follows the sentences of a history.
type replay struct {
	t    *testing.T
	term raft.Term
	// logs holds the log of n1 under the key 1, and so on. Each log begins with a dummy entry of term 0, so that the
	// entry at index i is element i.
	logs map[int][]raft.Term
}

func newReplay(t *testing.T, servers int) *replay {
	r := &replay{t: t, logs: map[int][]raft.Term{}}
	for n := 1; n <= servers; n++ {
		r.logs[n] = []raft.Term{0}
	}
	return r
}

// playTerm follows an event, which has one sentence about the election, and at least one about the followers.
func (r *replay) playTerm(event Event) {
	require.Greater(r.t, event.Term, r.term, "a term has one leader")
	r.term = event.Term
	sentences := strings.Split(strings.TrimSuffix(event.Text, "."), ". ")
	election, sendings := sentences[0], sentences[1:]
	leader := r.playElection(election)
	if sendings[0] == "No follower receives anything" {
		return
	}
	for _, sentence := range sendings {
		match := sendingSentence.FindStringSubmatch(sentence)
		require.NotNil(r.t, match, sentence)
		followers := numbersIn(match[1])
		sent := parseRange(match[2])
		replaced := parseRange(match[3])
		for _, follower := range followers {
			deleted := r.appendEntries(leader, follower, sent)
			require.Equal(r.t, replaced, deleted, sentence)
		}
	}
}

// playElection checks the votes, appends the winner's entries, and returns the winner.
func (r *replay) playElection(sentence string) int {
	match := electionSentence.FindStringSubmatch(sentence)
	require.NotNil(r.t, match, sentence)
	leader := numbersIn(match[1])[0]
	voters := numbersIn(match[2])
	appended := parseRange(match[3])
	r.checkVotes(leader, voters)
	if appended != noIndexes {
		nextIndex := len(r.logs[leader]) // The length counts the dummy entry.
		require.Equal(r.t, nextIndex, appended.first, "a leader only appends")
		for index := appended.first; index <= appended.last; index++ {
			r.logs[leader] = append(r.logs[leader], r.term)
		}
	}
	return leader
}

// checkVotes checks that the voters are a majority, and that none is more up-to-date than the leader (§5.4.1).
func (r *replay) checkVotes(leader int, voters []int) {
	require.Contains(r.t, voters, leader)
	require.IsIncreasing(r.t, voters, "a server votes once")
	require.Greater(r.t, 2*len(voters), len(r.logs), "a leader needs a majority")
	for _, voter := range voters {
		// Terms never fall along a log, so the highest term is the last term.
		leaderTerm, voterTerm := slices.Max(r.logs[leader]), slices.Max(r.logs[voter])
		hasLaterTerm := leaderTerm > voterTerm
		isAsLong := leaderTerm == voterTerm && len(r.logs[leader]) >= len(r.logs[voter])
		require.True(r.t, hasLaterTerm || isAsLong, "n%d refuses n%d", voter, leader)
	}
}

// appendEntries lets a follower handle a request with the given entries, and returns the entries that it deletes.
func (r *replay) appendEntries(leader, follower int, sent indexRange) (deleted indexRange) {
	leaderLog, log := r.logs[leader], r.logs[follower]
	prevLogIndex := sent.first - 1
	require.Equal(r.t, leaderLog[prevLogIndex], log[prevLogIndex], "the consistency check")
	for index := sent.first; index <= sent.last; index++ {
		conflicts := index < len(log) && log[index] != leaderLog[index]
		if conflicts {
			deleted = indexRange{first: index, last: len(log) - 1}
			log = log[:index]
		}
		if index == len(log) {
			log = append(log, leaderLog[index])
		}
	}
	r.logs[follower] = log
	return deleted
}

// indexRange is an inclusive range of log indexes.
type indexRange struct{ first, last int }

var noIndexes indexRange

// parseRange reads "2–4", "2" or "".
func parseRange(text string) indexRange {
	numbers := numbersIn(text)
	if len(numbers) == 0 {
		return noIndexes
	}
	return indexRange{first: numbers[0], last: numbers[len(numbers)-1]}
}
