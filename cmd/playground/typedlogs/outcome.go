package typedlogs

import (
	"fmt"

	"dbdb/raft"
)

// This file turns an election that election.go has played into two claims: whether its candidate wins, and what the
// winner does to the other logs. e.steps holds the recorded state after each command of the election's script.

// outcome says whether the candidate wins, who has voted for it, and why the other servers have not.
func (e *election) outcome() Claim {
	candidate := name(e.candidate)
	claim := Claim{Film: e.filmName, Reasons: e.explainVotes()}
	switch {
	case e.cluster[e.candidate].IsDown: // The reasons still tell how the candidate fares after a restart.
		claim.Verdict, claim.Text = verdictLoses, candidate+" is down."
	case e.isWon():
		claim.Verdict, claim.Text = verdictWins, candidate+" can win."
	default:
		claim.Verdict, claim.Text = verdictLoses, candidate+" cannot win."
	}
	return claim
}

// explainVotes names the voters, and sorts the servers that refuse by the two rules of §5.4.1.
func (e *election) explainVotes() []string {
	lastTerm := e.cluster[e.candidate].Log.lastTerm()
	var voters, withLaterTerm, withLongerLog []int
	for server, recorded := range e.steps[e.decidedAt].Servers {
		switch {
		case recorded.Role == "down": // A crashed server neither votes nor refuses.
		case string(recorded.Vote) == name(e.candidate):
			voters = append(voters, server)
		case e.cluster[server].Log.lastTerm() > lastTerm:
			withLaterTerm = append(withLaterTerm, server)
		default:
			withLongerLog = append(withLongerLog, server)
		}
	}
	votes := fmt.Sprintf("It gets %d of %d votes%s, from %s.",
		len(voters), len(e.cluster), e.restartClause(), listNames(voters))
	reasons := []string{votes}
	if len(withLaterTerm) > 0 {
		refusal := fmt.Sprintf("It is refused by %s, whose last term is later.", listNames(withLaterTerm))
		reasons = append(reasons, refusal)
	}
	if len(withLongerLog) > 0 {
		refusal := fmt.Sprintf("It is refused by %s, whose log is longer with the same last term.",
			listNames(withLongerLog))
		reasons = append(reasons, refusal)
	}
	return reasons
}

// restartClause returns words such as " after a restart of n1", or "" if the election needs no restart.
func (e *election) restartClause() string {
	if !e.restartsFirst() {
		return ""
	}
	return " after a restart of " + listNames(e.cluster.down())
}

// repair says what the winner does to each follower's log. The follower keeps the prefix that it shares with the
// winner, deletes the rest, and receives the winner's remaining entries.
func (e *election) repair() Claim {
	leaderLog := e.cluster[e.candidate].Log
	noopIndex := len(leaderLog) + 1
	text := fmt.Sprintf("If %s wins, it keeps its log, and appends a no-op at index %d.", name(e.candidate), noopIndex)
	claim := Claim{Verdict: verdictWins, Text: text, Film: e.filmName, Step: e.decidedAt}
	for follower, s := range e.cluster {
		if follower == e.candidate {
			continue
		}
		shared := s.Log.commonPrefixLen(leaderLog)
		claim.Followers = append(claim.Followers, Repair{
			Name:     name(follower),
			IsDown:   s.IsDown,
			Rejected: e.rejectedIndexes(follower),
			Accepted: shared,
			Deleted:  span(shared+1, len(s.Log)),
			Received: span(shared+1, noopIndex),
		})
	}
	return claim
}

// rejectedIndexes returns the prevLogIndex of each request that a follower has rejected.
func (e *election) rejectedIndexes(follower int) []int {
	var indexes []int
	for _, step := range e.steps {
		for _, event := range step.Events {
			isAtFollower := event.At == follower+1 // A film counts the servers from 1.
			if isAtFollower && event.Rule == string(raft.RuleAppendMismatch) {
				indexes = append(indexes, event.Index)
			}
		}
	}
	return indexes
}
