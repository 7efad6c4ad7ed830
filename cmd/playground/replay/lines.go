package replay

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"dbdb/raft"
)

// This file reads the lines about elections from status reports and log files.

// Line is a log record about an election or about a node's start. Its JSON form is that of an event in
// the output of dbdb status -o json.
type Line struct {
	At     int64     `json:"at"` // in microseconds since 1970, by the node's own clock
	Node   string    `json:"node"`
	Text   string    `json:"text"`
	Rule   string    `json:"rule"` // the raft.Rule, a comma and the paper's section; "" for a start
	Term   raft.Term `json:"term"`
	Peer   string    `json:"peer"`
	Last   string    `json:"last"`   // the last entry of the node's Raft log, as index@term
	Voters string    `json:"voters"` // the voters' names, separated by commas; set only if the node won
	Start  bool      `json:"start"`  // whether the node started
}

func (l Line) String() string {
	return fmt.Sprintf("%s “%s”", l.time().Format("15:04:05.000"), l.Text)
}

func (l Line) time() time.Time { return time.UnixMicro(l.At) }

func (l Line) rule() raft.Rule {
	rule, _, _ := strings.Cut(l.Rule, ", ")
	if raft.Rule(rule) == raft.RuleCommitStalled {
		// The lines do not show which disk hung, so the script reproduces this step-down as a lost quorum.
		return raft.RuleQuorumLost
	}
	return raft.Rule(rule)
}

func (l Line) voters() []string { return strings.Fields(strings.ReplaceAll(l.Voters, ",", " ")) }

// isReplayable reports whether the line is a start, or a decision that a script can reproduce.
func (l Line) isReplayable() bool {
	isDecision := causes[l.rule()] != nil && l.Last != ""
	return l.Start || isDecision
}

// isHint reports whether the line shows the node finding that its leader's process has ended.
func (l Line) isHint() bool { return l.rule() == raft.RuleLeaderDown }

// learnsLeader reports whether the line shows the node learning who leads the term, possibly itself.
func (l Line) learnsLeader() bool {
	return slices.Contains([]raft.Rule{raft.RuleWonElection, raft.RuleNewLeader, raft.RuleLostElection}, l.rule())
}

// logEnd identifies the last entry of a Raft log.
type logEnd struct {
	term  raft.Term
	index raft.Index
}

func (l Line) logEnd() (end logEnd) {
	_, _ = fmt.Sscanf(l.Last, "%d@%d", &end.index, &end.term)
	return end
}

// compareLogs returns a positive number if a is more up to date than b (§5.4.1), a negative number if b
// is more up to date, and otherwise 0.
func compareLogs(a, b logEnd) int {
	return cmp.Or(cmp.Compare(a.term, b.term), cmp.Compare(a.index, b.index))
}

const (
	maxNodes     = 20 // the largest cluster that package play supports
	maxFileBytes = 128 << 20
	// The search for a script takes time that grows with the square of an election's lines. A usual election
	// has about five lines for each node.
	maxLinesOfAnElection = 1_000
	maxLinesOfAFile      = 10_000 // about elections and starts

	cutAdvice = "keep only the part of the logs that interests you"
)

// Read returns the elections in the given files, the newest first. Each file is either the output of
// dbdb status -o json, or a log of one or more nodes.
func Read(files []string) ([]Election, error) {
	lines := linesByNode{}
	for _, file := range files {
		r, err := readFile(file)
		if err != nil {
			return nil, err
		}
		lines.addReport(r)
	}
	for node := range lines {
		slices.SortStableFunc(lines[node], func(a, b Line) int { return cmp.Compare(a.At, b.At) })
		lines[node] = slices.Compact(lines[node]) // Several files may contain the same line.
	}
	if len(lines) > maxNodes {
		return nil, fmt.Errorf("these are %d nodes, and there is room for %d", len(lines), maxNodes)
	}
	all := elections(lines)
	if len(all) == 0 {
		why := "it needs the leader before it, and nodes of this version. A node that was restarted has forgotten: add the log files of all nodes"
		if len(lines) == 0 {
			why = "write a report with dbdb status -o json, or take the logs of nodes"
		}
		return nil, fmt.Errorf("%s: there is no election to play: %s", strings.Join(files, ", "), why)
	}
	for _, e := range all {
		if count := len(slices.Concat(e.lines...)); count > maxLinesOfAnElection {
			return nil, fmt.Errorf("the election of term %d has %d lines, and the limit is %d: %s", e.Term, count, maxLinesOfAnElection, cutAdvice)
		}
	}
	return all, nil
}

// report is the part of a status report that this package needs.
type report struct {
	Nodes  []struct{ Name string }
	Events []Line
}

// readFile reads a status report. It treats any other file as a log, and returns its lines as Events.
func readFile(file string) (report, error) {
	text, err := readLimited(file)
	if err != nil {
		return report{}, err
	}
	// Only the byte order mark identifies UTF-16. Zero bytes do not, because a power cut can leave them in a log.
	if bytes.HasPrefix(text, []byte("\xff\xfe")) {
		return report{}, fmt.Errorf("%s is not plain text: save it as UTF-8", file)
	}
	text = bytes.TrimPrefix(text, []byte("\ufeff")) // Notepad may write a UTF-8 byte order mark.
	var r report
	err = json.Unmarshal(text, &r)
	if err != nil || r.Events == nil {
		r.Events = readLog(string(text))
	}
	if len(r.Events) > maxLinesOfAFile {
		return report{}, fmt.Errorf("%s has more than %d lines about elections: %s", file, maxLinesOfAFile, cutAdvice)
	}
	return r, nil
}

func readLimited(file string) ([]byte, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	if len(text) > maxFileBytes {
		return nil, fmt.Errorf("%s is larger than the limit of %d MiB: %s", file, maxFileBytes>>20, cutAdvice)
	}
	return text, err
}

// linesByNode maps the name of each known node to its lines. A node may have no lines.
type linesByNode map[string][]Line

func (m linesByNode) add(node string, lines ...Line) { m[node] = append(m[node], lines...) }

// addReport adds a report's nodes and voters, its starts, and the decisions that a script can reproduce.
func (m linesByNode) addReport(r report) {
	for _, node := range r.Nodes {
		m.add(node.Name)
	}
	for _, l := range r.Events {
		for _, voter := range l.voters() {
			m.add(voter)
		}
		if l.isReplayable() {
			m.add(l.Node, l)
		}
	}
}

// field matches one key=value pair in slog's text format.
var field = regexp.MustCompile(`(\w+)=("(?:[^"\\]|\\.)*"|\S*)`)

// readLog returns the lines of a log that concern elections. It stops once there are more than maxLinesOfAFile.
func readLog(text string) (lines []Line) {
	for line := range strings.Lines(text) {
		if !strings.Contains(line, "rule") && !strings.Contains(line, "start") {
			continue // Parsing every line of a long log would be slow.
		}
		fields := parseFields(line)
		get := func(name string) string {
			if fields[name] == nil {
				return ""
			}
			return fmt.Sprint(fields[name])
		}
		at, _ := time.Parse(time.RFC3339Nano, get("time"))
		term, _ := strconv.ParseUint(get("term"), 10, 64)
		l := Line{
			At: at.UnixMicro(), Node: get("node"), Text: get("msg"), Rule: get("rule"), Term: raft.Term(term),
			Peer: get("peer"), Last: get("last"), Voters: get("voters"), Start: get("start") == "true",
		}
		if l.isReplayable() || l.Voters != "" {
			lines = append(lines, l)
		}
		if len(lines) > maxLinesOfAFile {
			break
		}
	}
	return lines
}

// parseFields parses a log line in slog's JSON or text format. The line may have a prefix, as Docker
// and journald add one.
func parseFields(line string) map[string]any {
	fields := map[string]any{}
	if start := strings.Index(line, "{"); start >= 0 {
		err := json.Unmarshal([]byte(line[start:]), &fields)
		if err == nil {
			return fields
		}
	}
	for _, m := range field.FindAllStringSubmatch(line, -1) {
		value, err := strconv.Unquote(m[2])
		if err != nil {
			value = m[2] // The value is not quoted.
		}
		fields[m[1]] = value
	}
	return fields
}
