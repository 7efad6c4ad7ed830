package main

import (
	"regexp"
	"slices"
	"strings"

	"dbdb/raft"
	"dbdb/tests/sim"
	"dbdb/tests/sim/play"
)

// This file is the oracle for the decisions that the page draws. It shares no code with tests/sim/play/decisions.go. It
// reads a decision's line as a student does, and compares each value with the facts of oracle_test.go.

// comparison is a form of a comparison in a line. Its function gets the numbers in the groups. It reports whether
// they are the actual values, and whether those values satisfy Figure 2.
type comparison struct {
	pattern *regexp.Regexp
	judge   func(m moment, n []int) (isTrue, isSatisfied bool)
}

func form(pattern string, judge func(m moment, n []int) (bool, bool)) comparison {
	return comparison{regexp.MustCompile("^" + pattern + "$"), judge}
}

var comparisons = []comparison{
	form(`term (\d+) < currentTerm (\d+)`, func(m moment, n []int) (bool, bool) {
		return n[0] == m.request.Term && n[1] == m.termAtRequest, false
	}),
	form(`votedFor was null`, func(m moment, _ []int) (bool, bool) { return !m.hasSentRivalVote(), true }),
	form(`(?:votedFor was|it had voted for) n(\d+)`, func(m moment, n []int) (bool, bool) {
		return m.hasVoted(m.name, nameOf(n[0]), m.request.Term), n[0] == m.request.Peer
	}),
	form(`lastLogTerm (\d+) . own (\d+)`, func(m moment, n []int) (bool, bool) {
		return n[0] == entryIn(m.request.Text)[1] && mayHave(m.log, len(m.log), n[1]), n[0] >= n[1]
	}),
	form(`lastLogIndex (\d+) . own (\d+)`, func(m moment, n []int) (bool, bool) {
		return n[0] == entryIn(m.request.Text)[0] && n[1] == len(m.log), n[0] >= n[1]
	}),
	form(`prevLogIndex is 0: the log begins there`, func(m moment, _ []int) (bool, bool) { return entryIn(m.request.Text)[0] == 0, true }),
	form(`prevLogIndex (\d+) > its last index (\d+)`, func(m moment, n []int) (bool, bool) {
		return n[0] == entryIn(m.request.Text)[0] && n[1] == len(m.log), false
	}),
	form(`prevLogTerm (\d+) . log\[(\d+)\]\.term (\d+)`, func(m moment, n []int) (bool, bool) {
		return slices.Equal(entryIn(m.request.Text), []int{n[1], n[0]}) && mayHave(m.log, n[1], n[2]), n[0] == n[2]
	}),
	form(`the request has no entry (\d+)`, func(m moment, n []int) (bool, bool) { return n[0] == m.Index && m.newTerm(n[0]) == 0, false }),
	form(`the new entry’s term (\d+) . old log\[(\d+)\]\.term (\d+)`, func(m moment, n []int) (bool, bool) {
		return n[1] == m.Index && n[0] == m.newTerm(n[1]) && mayHave(m.log, n[1], n[2]), n[0] != n[2]
	}),
	form(`known copies (\d+) . majority (\d+)`, func(m moment, n []int) (bool, bool) {
		isMajority := func(s sim.ServerState) bool { return n[1] == len(s.Voters)/2+1 }
		return m.areCopies(n[0]) && slices.ContainsFunc(append(m.inWaves, m.before, m.after), isMajority), n[0] >= n[1]
	}),
	form(`currentTerm (\d+) . log\[(\d+)\]\.term (\d+)`, func(m moment, n []int) (bool, bool) {
		return n[0] == m.Term && slices.Equal(entryIn(m.Text), n[1:]), n[0] == n[2]
	}),
}

// action is the beginning of a rule's line. Its number, if any, is that of the candidate or of the entry.
type action struct {
	pattern string
	agrees  bool // whether Figure 2 allows the action only if all conditions are satisfied, or only if one is not
}

var actions = map[raft.Rule]action{
	raft.RuleVoteGranted:    {"votes for n", true},
	raft.RuleVoteRefused:    {"refuses its vote to n", false},
	raft.RuleVoteStaleTerm:  {"refuses its vote to n", false},
	raft.RulePreVoteRefused: {"refuses its pre-vote to n", false},
	raft.RuleAppend:         {"accepts the request", true},
	raft.RuleAppendMismatch: {"rejects the request", false},
	raft.RuleAppendStale:    {"rejects the request", false},
	raft.RuleTruncate:       {"deletes from entry ", true},
	raft.RuleMatch:          {"does not commit entry ", false},
	raft.RuleCommit:         {"commits entry ", true},
}

var (
	linePattern     = regexp.MustCompile(`^(\D+?)(\d*)(?: on)?(:|, although) (.*)$`)
	twoEntries      = regexp.MustCompile(`LogTerm|last index|new entry`)
	relationPattern = regexp.MustCompile(`(\d+) ([<=>≠≥]) \D*(?:\[\d+\]\.term )?(\d+)$`)
)

// isDecisionTrue reports whether the moment bears out its decision: the action, each value, the verdict and the outlines.
func (m moment) isDecisionTrue() bool {
	parts := linePattern.FindStringSubmatch(m.Decision.Line)
	action := actions[raft.Rule(m.Rule)]
	if parts == nil || parts[1] != action.pattern {
		return false
	}
	isVote := strings.Contains(action.pattern, "vote")
	subject := numbers(parts[2:3])[0]
	if (isVote && subject != m.request.Peer) || (!isVote && subject != 0 && subject != m.Index) {
		return false
	}
	areAllSatisfied := true
	for text := range strings.SplitSeq(parts[4], ", ") {
		isTrue, isSatisfied := m.judgeComparison(strings.TrimPrefix(text, "but "))
		if !isTrue {
			return false
		}
		areAllSatisfied = areAllSatisfied && isSatisfied
	}
	isFault := areAllSatisfied != action.agrees
	hidesFault := action.agrees && !isFault && m.breaksRule()
	saysFault := parts[3] == ", although"
	isVerdictTrue := m.Decision.IsFault == isFault && saysFault == isFault && !hidesFault
	isOutdated := m.Rule == string(raft.RuleMatch) && m.Index <= m.commitIndex
	lacksOutline := twoEntries.MatchString(m.Decision.Line) && len(m.Decision.Entries) != 2
	return isVerdictTrue && !isOutdated && !lacksOutline && !slices.ContainsFunc(m.Decision.Entries, m.isWrongOutline)
}

// judgeComparison also checks the sign between the two values. A text of an unknown form is not true.
func (m moment) judgeComparison(text string) (isTrue, isSatisfied bool) {
	if match := relationPattern.FindStringSubmatch(text); match != nil {
		n := numbers(match[1:])
		signs := map[string]bool{"<": n[0] < n[2], "=": n[0] == n[2], ">": n[0] > n[2], "≠": n[0] != n[2], "≥": n[0] >= n[2]}
		if !signs[match[2]] {
			return false, false
		}
	}
	for _, c := range comparisons {
		if match := c.pattern.FindStringSubmatch(text); match != nil {
			return c.judge(m, numbers(match[1:]))
		}
	}
	return false, false
}

// breaksRule finds the faults that a line could hide by leaving out a comparison.
func (m moment) breaksRule() bool {
	switch raft.Rule(m.Rule) {
	case raft.RuleCommit:
		return entryIn(m.Text)[1] != m.Term
	case raft.RuleVoteGranted:
		return m.request.Term < m.termAtRequest || m.hasSentRivalVote() || m.isCandidateBehind()
	}
	return m.request.Term < m.termAtRequest
}

// mayHave reports whether a log has a term at an index, as far as the film shows.
func mayHave(log []int, index, term int) bool {
	return termIn(log, index) == term || termIn(log, index) == unknown
}

// newTerm returns the term of the request's entry at an index, or 0 if the request has no such entry.
func (m moment) newTerm(index int) int {
	_, entries, _ := strings.Cut(m.request.Text, "entries ")
	return termIn(withEntriesIn(entries, nil), index)
}

// areCopies reports whether so many entries are outlined, and whether they include each certain copy. A voter's
// copy is certain if the voter has acknowledged it, because the leader cannot see another server's disk.
func (m moment) areCopies(count int) bool {
	outlined := map[string]bool{}
	for _, e := range m.Decision.Entries {
		outlined[e.Server] = true
	}
	for _, voter := range m.before.Voters {
		name := string(voter)
		isCertain := m.isAcknowledged(name)
		if name == m.name {
			isCertain = m.isOnDisk(m.before) && m.isOnDisk(m.after)
		}
		if isCertain && slices.Contains(m.after.Voters, voter) && !outlined[name] {
			return false
		}
	}
	// The comparison of terms outlines the leader's entry, even if that is no copy yet.
	return count == len(outlined) || (count == len(outlined)-1 && outlined[m.name])
}

func (m moment) isAcknowledged(name string) bool {
	return name == m.name || m.matchIndex[name] >= m.Index
}

// isWrongOutline reports whether the rule has not compared this entry.
func (m moment) isWrongOutline(e play.EntryRef) bool {
	entry := []int{int(e.Index), int(e.Term)}
	if m.Rule == string(raft.RuleCommit) || m.Rule == string(raft.RuleMatch) {
		// Faulty code may raise a matchIndex further than its event says.
		isMatched := func(p sim.PeerState) bool { return string(p.Name) == e.Server && p.Match >= e.Index }
		isKnown := m.isAcknowledged(e.Server) || slices.ContainsFunc(m.after.Peers, isMatched)
		return !slices.Equal(entry, entryIn(m.Text)) || !isKnown
	}
	sent := entryIn(m.request.Text) // the candidate's last entry, or the entry at prevLogIndex
	if m.Rule == string(raft.RuleTruncate) {
		sent = []int{m.Index, m.newTerm(m.Index)}
	}
	if e.Server != m.name {
		return e.Server != nameOf(m.request.Peer) || !slices.Equal(entry, sent)
	}
	ownIndex := sent[0]
	if strings.Contains(m.request.Label, "Vote") {
		ownIndex = len(m.log)
	}
	return entry[0] != ownIndex || !mayHave(m.log, ownIndex, entry[1])
}
