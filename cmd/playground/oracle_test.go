package main

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"dbdb/cmd/playground/filming"
	"dbdb/raft"
	"dbdb/tests/sim"
	"dbdb/tests/sim/play"
)

// This file is the oracle for the narration. It shares no code with tests/sim/play/accounts.go.
// The witness inspects the servers while they run. The oracle instead reconstructs each moment from the film: from the
// state before a step, and the texts of the messages and rules in it.

// moment holds the facts at one event of a server.
type moment struct {
	play.Event
	name          string
	request       play.Event     // the message that the server received last
	termAtRequest int            // its currentTerm when the request arrived
	matchIndex    map[string]int // what its followers have acknowledged, if it leads
	commitIndex   int            // its commitIndex just before, if it leads
	previousRule  string
	isLeader      bool              // whether the server was the leader just before
	log           []int             // the terms of its log when the request arrived; see unknown
	before, after sim.ServerState   // its states around the step
	inWaves       []sim.ServerState // its states between the step's waves
	ballots       []ballot          // all earlier votes in the cluster
}

// unknown is the term of an entry that the film's events do not name.
const unknown = -1

type ballot struct {
	voter, candidate string
	term, request    int
	isSent           bool
}

// claim is a phrase of the narration about an event of a rule, and the condition under which the phrase is true.
// The condition gets the numbers in the phrase's groups.
type claim struct {
	rule   raft.Rule
	phrase string
	holds  func(m moment, n []int) bool
}

var claims = []claim{
	{raft.RuleHigherTerm, `learns of term (\d+), and steps down`, func(m moment, n []int) bool {
		return m.isLeader && m.State != "leader" && m.request.Term == n[0]
	}},
	{raft.RuleHigherTerm, `goes on leading`, func(m moment, _ []int) bool { return m.State == "leader" }},

	{raft.RuleCampaign, `times out`, func(m moment, _ []int) bool {
		return m.previousRule == string(raft.RuleTimeout) || m.previousRule == string(raft.RuleElectionFailed)
	}},
	{raft.RuleCampaign, `votes for itself in term (\d+)`, func(m moment, n []int) bool { return m.Term == n[0] && m.mayHaveOwnVote() }},
	{raft.RuleCampaign, `has not voted for itself`, func(m moment, _ []int) bool {
		return m.after.Term != raft.Term(m.Term) || string(m.after.Vote) != m.name
	}},

	{raft.RuleVoteGranted, `votes for n(\d+)`, func(m moment, n []int) bool { return m.request.Peer == n[0] }},
	{raft.RuleVoteGranted, `whose log is not behind`, func(m moment, _ []int) bool { return !m.isCandidateBehind() }},
	{raft.RuleVoteGranted, `votes for .* (?:own last entry is of|own log is longer)`, func(m moment, _ []int) bool { return m.isCandidateBehind() }},
	{raft.RuleVoteGranted, `no other server.* in term (\d+)`, func(m moment, n []int) bool { return m.Term == n[0] && !m.hasSentRivalVote() }},
	{raft.RuleVoteGranted, `votes for .* already voted for n(\d+) in term (\d+)`, func(m moment, n []int) bool {
		return n[0] != m.request.Peer && n[1] == m.request.Term && m.hasVoted(m.name, nameOf(n[0]), n[1])
	}},
	{raft.RuleVoteGranted, `votes for .* request is of term (\d+)`, func(m moment, n []int) bool { return m.request.Term == n[0] && n[0] < m.Term }},

	{raft.RuleVoteRefused, `refuses to vote for .*: it has already voted for n(\d+) in term (\d+)`, func(m moment, n []int) bool {
		return m.hasVoted(m.name, nameOf(n[0]), n[1])
	}},
	{raft.RuleVoteRefused, `votedFor is still n(\d+), .* in term (\d+)`, func(m moment, n []int) bool {
		return m.Term == n[1] && !slices.ContainsFunc(m.ballots, func(b ballot) bool {
			return b.request != 0 && b.voter == m.name && b.candidate == nameOf(n[0]) && b.term == n[1]
		})
	}},
	{raft.RuleVoteRefused, `'s log is not behind`, func(m moment, _ []int) bool { return !m.isCandidateBehind() }},

	{raft.RuleWonElection, `(?i)wins term (\d+): a majority, at least (\d+) of (\d+)`, func(m moment, n []int) bool {
		return m.Term == n[0] && 2*n[1] > n[2] && m.votesWon() >= n[1]
	}},
	{raft.RuleWonElection, `only (\d+) of (\d+) voters voted`, func(m moment, n []int) bool { return m.votesWon() == n[0] && 2*n[0] <= n[1] }},

	{raft.RuleAppendMismatch, `request: .* follow (\d+)@(\d+), and its own log has \d+@(\d+)`, func(m moment, n []int) bool {
		return n[1] != n[2] && mayHave(m.log, n[0], n[2])
	}},
	{raft.RuleAppendMismatch, `request: .* follow entry (\d+), and its log ends at (\d+)`, func(m moment, n []int) bool {
		return n[0] > n[1] && n[1] == len(m.log)
	}},
	{raft.RuleAppendMismatch, `has the preceding entry (\d+)@(\d+)`, func(m moment, n []int) bool { return mayHave(m.log, n[0], n[1]) }},

	{raft.RuleTruncate, `deletes its entries from index (\d+) on`, func(m moment, n []int) bool { return m.Index == n[0] }},
	{raft.RuleTruncate, `the leader’s log differs there`, func(m moment, _ []int) bool {
		return m.newTerm(m.Index) > 0 && m.newTerm(m.Index) != entryIn(m.Text)[1]
	}},
	{raft.RuleTruncate, `the leader’s log has the same entry`, func(m moment, _ []int) bool { return m.newTerm(m.Index) == entryIn(m.Text)[1] }},
	{raft.RuleTruncate, `the request has no entry`, func(m moment, _ []int) bool { return m.newTerm(m.Index) == 0 }},

	{raft.RuleCommit, `(?i)commits up to (\d+)@`, func(m moment, n []int) bool { return m.Index == n[0] }},
	{raft.RuleCommit, `it is of the leader’s own term`, func(m moment, _ []int) bool { return entryIn(m.Text)[1] == m.Term }},
	{raft.RuleCommit, `of term (\d+), not of the leader’s own term (\d+)`, func(m moment, n []int) bool {
		return n[0] != n[1] && entryIn(m.Text)[1] == n[0] && m.Term == n[1]
	}},
	{raft.RuleCommit, `a majority has confirmed it`, func(m moment, _ []int) bool {
		isMajority := func(n sim.ServerState) bool { return 2*m.mostKnownCopies(n.Voters) > len(n.Voters) }
		return slices.ContainsFunc(append(m.inWaves, m.before, m.after), isMajority)
	}},
	{raft.RuleCommit, `on the disks of only (\d+) of (\d+)`, func(m moment, n []int) bool {
		return 2*n[0] <= n[1] && m.areCopies(n[0])
	}},
}

// phrases holds the compiled phrase of each claim.
var phrases = func() (all []*regexp.Regexp) {
	for _, c := range claims {
		all = append(all, regexp.MustCompile(c.phrase))
	}
	return all
}()

func nameOf(number int) string { return fmt.Sprint("n", number) }

func numbers(words []string) (all []int) {
	for _, word := range words {
		n, _ := strconv.Atoi(word) // The patterns match only digits.
		all = append(all, n)
	}
	return all
}

// entryPattern matches 3@2, and the range 3..5@2.
var entryPattern = regexp.MustCompile(`(?:(\d+)\.\.)?(\d+)@(\d+)`)

// entryIn returns the index and the term of the first entry that a text names.
func entryIn(text string) []int { return numbers(entryPattern.FindStringSubmatch(text)[2:]) }

func termIn(log []int, index int) int {
	if index < 1 || index > len(log) {
		return 0
	}
	return log[index-1]
}

// withEntry returns a copy of the log that has a term at an index.
func withEntry(log []int, index, term int) []int {
	log = slices.Clone(log)
	for len(log) < index {
		log = append(log, unknown)
	}
	if index > 0 {
		log[index-1] = term
	}
	return log
}

// withEntriesIn returns a copy of the log that has the entries of a text.
func withEntriesIn(text string, log []int) []int {
	for _, match := range entryPattern.FindAllStringSubmatch(text, -1) {
		n := numbers(match[1:])
		for index := cmp.Or(n[0], n[1]); index <= n[1]; index++ {
			log = withEntry(log, index, n[2])
		}
	}
	return log
}

func (m moment) hasSentRivalVote() bool {
	return slices.ContainsFunc(m.ballots, func(b ballot) bool {
		return b.isSent && b.voter == m.name && b.term == m.request.Term && b.candidate != nameOf(m.request.Peer)
	})
}

func (m moment) isCandidateBehind() bool {
	own := []int{termIn(m.log, len(m.log)), len(m.log)}
	named := entryIn(m.request.Text)
	return slices.Compare([]int{named[1], named[0]}, own) < 0
}

// mayHaveOwnVote is true unless the end of the step shows another vote in the same term.
func (m moment) mayHaveOwnVote() bool {
	isKnown := m.after.Term == raft.Term(m.Term) && m.after.Role != "down"
	return !isKnown || string(m.after.Vote) == m.name
}

func (m moment) hasVoted(voter, candidate string, term int) bool {
	return slices.ContainsFunc(m.ballots, func(b ballot) bool { return b.voter == voter && b.candidate == candidate && b.term == term })
}

func (m moment) votesWon() (count int) {
	for _, voter := range m.after.Voters {
		if m.hasVoted(string(voter), m.name, m.Term) {
			count++
		}
	}
	return count
}

// isOnDisk reports whether a server's disk has the event's entry.
func (m moment) isOnDisk(n sim.ServerState) bool {
	return len(n.Disk.Log) >= m.Index && n.Disk.Log[m.Index-1] == raft.Term(entryIn(m.Text)[1])
}

// mostKnownCopies counts the voters that have acknowledged the event's entry. The leader counts if its disk has the
// entry before or after the step.
func (m moment) mostKnownCopies(voters []raft.NodeID) (count int) {
	isOnOwnDisk := m.isOnDisk(m.before) || m.isOnDisk(m.after)
	for _, voter := range voters {
		if m.isAcknowledged(string(voter)) && (string(voter) != m.name || isOnOwnDisk) {
			count++
		}
	}
	return count
}

// history is what the oracle remembers from one step to the next.
type history struct {
	ballots  []ballot
	requests map[int]play.Event // the last message that each server has received
	// matchIndexes holds what each leader's followers have acknowledged. A faulty leader's own matchIndex may be higher.
	matchIndexes map[int]map[string]int
}

// moments replays a step's events, and returns the facts at each rule.
func (h *history) moments(before, step filming.Step) (all []moment) {
	servers := map[int]*moment{}
	logs := map[int][]int{}
	for k, after := range step.Servers {
		m := &moment{name: after.Name, after: after}
		if k < len(before.Servers) {
			m.before = before.Servers[k]
		}
		for _, wave := range step.Waves {
			m.inWaves = append(m.inWaves, wave.Servers[k])
		}
		m.request = h.requests[k+1]
		m.isLeader = m.before.Role == "leader"
		m.Term = int(m.before.Term)
		m.commitIndex = int(m.before.Commit)
		for _, entry := range m.before.Log {
			logs[k+1] = append(logs[k+1], int(entry.Term))
		}
		servers[k+1] = m
	}
	for _, e := range step.Events {
		m := servers[e.At]
		switch sim.StageEventKind(e.Kind) {
		case sim.Sent, sim.Lost:
			h.noteMessage(e)
		case sim.Received:
			h.requests[e.At] = e
			m.request = e
			m.log = logs[e.At]
			m.termAtRequest = m.Term
		case sim.Transition:
			m.Event = e
			m.ballots = slices.Clone(h.ballots)
			m.matchIndex = matchIndexAfter(e, m.request, h.matchIndexes[e.At])
			h.matchIndexes[e.At] = m.matchIndex
			all = append(all, *m)
			h.noteVote(*m)
			logs[e.At] = logAfter(e, logs[e.At])
			m.previousRule = e.Rule
			if e.Rule == string(raft.RuleCommit) {
				m.commitIndex = e.Index
			}
			m.isLeader = e.State == "leader" && !strings.Contains(e.Text, "steps down")
		}
	}
	return all
}

func (h *history) noteMessage(e play.Event) {
	for k, b := range h.ballots {
		isReply := e.Label == "RequestVoteReply" && e.RequestID == b.request
		isOwnRequest := e.Label == "RequestVote" && b.request == 0 && b.voter == nameOf(e.At) && b.term == e.Term
		h.ballots[k].isSent = b.isSent || isReply || isOwnRequest
	}
}

// matchIndexAfter returns a leader's matchIndex after one of its rules, which follows the given message.
func matchIndexAfter(e, message play.Event, matchIndex map[string]int) map[string]int {
	matchIndex = maps.Clone(matchIndex)
	switch raft.Rule(e.Rule) {
	case raft.RuleWonElection:
		return map[string]int{}
	case raft.RuleMatch, raft.RuleSnapshotAccepted:
		matchIndex[nameOf(message.Peer)] = e.Index
	}
	return matchIndex
}

func (h *history) noteVote(m moment) {
	switch {
	case m.Rule == string(raft.RuleCampaign) && m.mayHaveOwnVote():
		h.ballots = append(h.ballots, ballot{voter: m.name, candidate: m.name, term: m.Term})
	case m.Rule == string(raft.RuleVoteGranted):
		h.ballots = append(h.ballots, ballot{voter: m.name, candidate: nameOf(m.request.Peer), term: m.request.Term, request: m.request.ID})
	}
}

// logAfter returns the terms of a server's log after one of its rules.
func logAfter(e play.Event, log []int) []int {
	switch raft.Rule(e.Rule) {
	case raft.RuleTruncate:
		return log[:min(len(log), e.Index-1)]
	case raft.RuleAppend, raft.RuleNoop, raft.RulePropose:
		return withEntry(log, e.Index, entryIn(e.Text)[1])[:e.Index]
	case raft.RuleSnapshotInstalled:
		if term := entryIn(e.Text)[1]; termIn(log, e.Index) != term {
			return withEntry(nil, e.Index, term)
		}
	}
	return log
}

var (
	subjectPattern = regexp.MustCompile(`^(?:each of )?n\d+(?:(?:,| and) n\d+)*`)
	namePattern    = regexp.MustCompile(`n\d+`)
)

// judgeSentence reports whether a sentence makes claims about a moment's rule and server, and whether they all hold.
func judgeSentence(sentence string, m moment) (isAbout, isTrue bool) {
	subjects := namePattern.FindAllString(subjectPattern.FindString(sentence), -1)
	if !slices.Contains(subjects, m.name) {
		return false, false
	}
	isTrue = true
	for k, c := range claims {
		if string(c.rule) != m.Rule {
			continue
		}
		if match := phrases[k].FindStringSubmatch(sentence); match != nil {
			isAbout = true
			isTrue = isTrue && c.holds(m, numbers(match[1:]))
		}
	}
	return isAbout, isAbout && isTrue
}

// alwaysTold are the rules for which each event needs a true sentence.
var alwaysTold = []raft.Rule{raft.RuleVoteGranted, raft.RuleWonElection, raft.RuleTruncate, raft.RuleCommit}

// falsehoods returns the sentences and the drawn decisions that their step does not bear out, and the decisions that
// no true sentence tells.
func falsehoods(film filming.Film, sentences [][]string) (problems []string) {
	var h history
	for k, step := range film.Steps {
		if strings.HasPrefix(step.Command, "cluster") {
			h = history{requests: map[int]play.Event{}, matchIndexes: map[int]map[string]int{}}
			continue
		}
		report := func(problem string) {
			problems = append(problems, fmt.Sprintf("step %d, %s: %s", k, step.Command, problem))
		}
		moments := h.moments(film.Steps[k-1], step)
		isTold := make([]bool, len(moments))
		for _, sentence := range sentences[k] {
			isClaim, isBorneOut := false, false
			for i, m := range moments {
				isAbout, isTrue := judgeSentence(sentence, m)
				isClaim = isClaim || isAbout
				isBorneOut = isBorneOut || isTrue
				isTold[i] = isTold[i] || isTrue
			}
			if (isClaim && !isBorneOut) || contradictsState(sentence, step, moments) {
				report("false: " + sentence)
			}
		}
		for i, m := range moments {
			if !isTold[i] && slices.Contains(alwaysTold, raft.Rule(m.Rule)) {
				report("no true sentence tells that " + m.name + " " + m.Text)
			}
			if m.Decision != nil && !m.isDecisionTrue() {
				report(fmt.Sprintf("false: %s %+v", m.name, *m.Decision))
			}
		}
	}
	return problems
}

var awaitsQuorum = regexp.MustCompile(`on (\d+) of \d+ servers, .* takes a quorum of (\d+)|(\d+) of the (\d+) votes that it needs`)

// contradictsState judges the sentences that say what a server is waiting for.
func contradictsState(sentence string, step filming.Step, moments []moment) bool {
	if match := awaitsQuorum.FindStringSubmatch(sentence); match != nil {
		n := numbers(match[1:]) // One of the two pairs is 0, 0.
		return n[0]+n[2] >= n[1]+n[3]
	}
	if strings.HasPrefix(sentence, "entry ") { // The logs may show more copies than the leader has counted.
		return !strings.Contains(sentence, "as far as")
	}
	name, predicate, _ := strings.Cut(sentence, " ")
	var last play.Event // the last message that the subject has sent or received
	for _, e := range step.Events {
		if e.ID != 0 && nameOf(e.At) == name {
			last = e
		}
	}
	hasSent := last.Kind == string(sim.Sent)
	switch {
	case strings.HasPrefix(predicate, "replies once its state is synced"):
		return hasSent && last.RequestID != 0
	case strings.HasPrefix(predicate, "requests votes once"):
		return hasSent && last.Label == "RequestVote" && raft.Term(last.Term) == step.Servers[last.At-1].Term
	case strings.HasPrefix(predicate, "learns of term"):
		return !slices.ContainsFunc(moments, func(m moment) bool { return m.name == name && m.Rule == string(raft.RuleHigherTerm) })
	}
	return false
}
