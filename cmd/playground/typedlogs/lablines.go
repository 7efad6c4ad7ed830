package typedlogs

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"dbdb/raft"
)

// This file reads the lines in which the test of the lab, where students write their own Raft, reports what each node
// has saved. An example is:
//
//	node1: term 8, votedFor "node3", log [snapshot:63@5 64@5..66@5 67@8], members [node1 node2]; is down
//
// The lab writes an entry as index@term. Of several entries with one term, it writes only the first and the last.
//
// A snapshot hides the terms before its last entry. This file recovers those terms from other logs where it can, and
// otherwise lets all logs begin at a later index.

var (
	// labLine captures a node's name, and the text between the brackets of its log.
	// \pZ matches any kind of space, because text that was copied from a web page may have non-breaking spaces.
	labLine = regexp.MustCompile(`(\w+):\pZterm\pZ\d+,\pZvotedFor\pZ".*",\pZlog\pZ\[(.*?)\]`)
	// labWord matches one word of a log.
	labWord = regexp.MustCompile(anyOf(
		`^(?:snapshot:)?\d+@\d+$`, // snapshot:63@5, or 67@8
		`^\d+@\d+\.\.\d+@\d+$`,    // 64@5..66@5
	))
)

// hiddenTerm stands for the term of an entry that a snapshot has replaced. A snapshot keeps only its last term.
const hiddenTerm raft.Term = 0

// readLabLines makes a server of each line that reports a node's log. It skips all other lines, so that a student can
// paste more of the lab's output.
func (p *parser) readLabLines() error {
	for k, line := range p.lines {
		match := labLine.FindStringSubmatch(line)
		if match == nil {
			continue
		}
		node, logText := match[1], match[2]
		lineNumber := k + 1
		log, err := parseLabLog(logText)
		if err != nil {
			return atLine(lineNumber, err)
		}
		p.servers = append(p.servers, Server{
			Label:   node,
			Log:     log,
			IsDown:  downRemark.MatchString(line),
			Toggled: p.textWithDownToggled(lineNumber),
			line:    lineNumber,
		})
	}
	p.note("Of the lab’s output, the answers use only the nodes’ logs, and which nodes are down. " +
		"Each of those nodes counts as a member.")
	p.revealHiddenTerms()
	if err := p.skipSharedEntries(); err != nil {
		return err
	}
	return p.addOmittedEntries()
}

// parseLabLog reads the text between the brackets of a log. The result begins at index 1, even after a snapshot.
func parseLabLog(text string) (Log, error) {
	log := Log{}
	for _, word := range strings.Fields(text) {
		entries, err := parseLabWord(word)
		if err != nil {
			return nil, err
		}
		isLeadingSnapshot := strings.HasPrefix(word, "snapshot:") && len(log) == 0
		if isLeadingSnapshot && entries.first > 0 { // Index 0 is rejected below.
			log = slices.Repeat(Log{hiddenTerm}, entries.first-1)
		}
		if entries.first != len(log)+1 || entries.last < entries.first {
			return nil, fmt.Errorf("%.20q follows index %d, but the indexes of a log count up by one", word, len(log))
		}
		for len(log) < entries.last {
			log = append(log, entries.term)
		}
	}
	return log, nil
}

// labEntries stands for the entries from index first to index last, which all have one term.
type labEntries struct {
	first, last int
	term        raft.Term
}

// parseLabWord reads a word such as "64@5..66@5". A single entry is both the first and the last of its range.
func parseLabWord(word string) (labEntries, error) {
	const maxIndex = maxFirstIndex + maxEntries - 1
	if !labWord.MatchString(word) {
		return labEntries{}, fmt.Errorf("%.20q is no entry. The lab writes an entry as index@term", word)
	}
	numbers := numbersIn(word)
	first, firstTerm := numbers[0], numbers[1]
	last, lastTerm := numbers[len(numbers)-2], numbers[len(numbers)-1]
	if last > maxIndex {
		return labEntries{}, fmt.Errorf("this log is too long: there is room only up to index %d", maxIndex)
	}
	if firstTerm < 1 || firstTerm > maxTerm || lastTerm != firstTerm {
		return labEntries{}, fmt.Errorf("%.20q must have one term, from 1 to %d", word, maxTerm)
	}
	return labEntries{first: first, last: last, term: raft.Term(firstTerm)}, nil
}

// hiddenCount returns how many of the log's first terms are hidden.
func (l Log) hiddenCount() (count int) {
	for count < len(l) && l[count] == hiddenTerm {
		count++
	}
	return count
}

// revealHiddenTerms copies the terms that a snapshot hides from a log that has the snapshot's last entry. By Log
// Matching, both logs are identical up to that entry.
func (p *parser) revealHiddenTerms() {
	// The logs that hide the least come first, so that a log can pass on the terms that it has just received.
	// The clone shares its logs with p.servers, so the copies below change those logs too.
	servers := slices.Clone(p.servers)
	slices.SortFunc(servers, func(a, b Server) int { return cmp.Compare(a.Log.hiddenCount(), b.Log.hiddenCount()) })
	for k, s := range servers {
		for _, source := range servers[:k] {
			hidden := s.Log.hiddenCount()
			if hidden == 0 {
				break
			}
			// The snapshot's last entry is the first entry that is not hidden.
			hasLastEntry := hidden < len(source.Log) && source.Log[hidden] == s.Log[hidden]
			if hasLastEntry {
				copy(s.Log[:hidden], source.Log)
			}
		}
	}
}

// skipSharedEntries lets the logs begin at a later index, if the earlier terms are hidden or if the logs would
// exceed maxEntries. All logs must have the same entry at that index, so that the skipped entries change no answer.
func (p *parser) skipSharedEntries() error {
	shared := len(p.servers[0].Log)
	for _, s := range p.servers {
		shared = min(shared, s.Log.commonPrefixLen(p.servers[0].Log))
	}
	latestStart := max(shared, 1) // the last shared entry, or index 1 if the logs share nothing
	p.firstIndex = 1
	for _, s := range p.servers {
		firstVisible := s.Log.hiddenCount() + 1
		if firstVisible > latestStart {
			err := fmt.Errorf("the snapshot hides the terms before index %d, and another log may differ there",
				firstVisible)
			return atLine(s.line, err)
		}
		firstToFit := len(s.Log) - maxEntries + 1
		if firstToFit > latestStart {
			room := maxEntries - min(shared, 1) // The last shared entry, if there is one, takes up room too.
			err := fmt.Errorf("this log has %d entries beyond those that all logs share, "+
				"but there is room for only %d. Shorten it by hand", len(s.Log)-shared, room)
			return atLine(s.line, err)
		}
		p.firstIndex = max(p.firstIndex, firstVisible, firstToFit)
	}
	if p.firstIndex > maxFirstIndex {
		return fmt.Errorf("the snapshots end after index %d, which is the highest first index", maxFirstIndex)
	}
	for k, s := range p.servers {
		p.servers[k].Log = s.Log[p.firstIndex-1:]
	}
	return nil
}
