package replay

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"dbdb/raft"
)

// Line is a line of a node's log about an election: see package history.
type Line struct {
	At     int64     `json:"at"` // in microseconds since 1970, by the node's own clock
	Node   string    `json:"node"`
	Text   string    `json:"text"`
	Rule   string    `json:"rule"` // with its section; "" if the node starts
	Term   raft.Term `json:"term"`
	Peer   string    `json:"peer"`
	Last   string    `json:"last"`   // where the node's log ends
	Voters string    `json:"voters"` // with commas, if the node has won
	Start  bool      `json:"start"`  // older nodes only say so in Text
}

func (l Line) String() string {
	return fmt.Sprintf("%s “%s”", l.time().Format("15:04:05.000"), l.Text)
}

func (l Line) time() time.Time { return time.UnixMicro(l.At) }

func (l Line) rule() raft.Rule {
	rule, _, _ := strings.Cut(l.Rule, ", ")
	if raft.Rule(rule) == raft.RuleCommitStalled {
		return raft.RuleQuorumLost // the same step-down; logs do not show which disk hung
	}
	return raft.Rule(rule)
}

func (l Line) voters() []string { return strings.Fields(strings.ReplaceAll(l.Voters, ",", " ")) }

func (l Line) isStart() bool { return l.Start || l.Text == l.Node+" starts" }

// follows reports whether the node knows from here on who leads the term.
func (l Line) follows() bool {
	return slices.Contains([]raft.Rule{raft.RuleWonElection, raft.RuleNewLeader, raft.RuleLostElection}, l.rule())
}

// logEnd is the last entry of a log. The greater one is of the more up-to-date log.
type logEnd struct {
	term  raft.Term
	index raft.Index
}

func (l Line) logEnd() (end logEnd) {
	_, _ = fmt.Sscanf(l.Last, "%d@%d", &end.index, &end.term)
	return end
}

func compareLogs(a, b logEnd) int {
	return cmp.Or(cmp.Compare(a.term, b.term), cmp.Compare(a.index, b.index))
}

// maxNodes is how many servers a script may have.
const maxNodes = 20

// Read returns the elections in files: reports of dbdb status -o json, and logs of nodes. The newest
// is the first.
func Read(files []string) ([]Election, error) {
	lines := map[string][]Line{} // by node
	add := func(node string, more ...Line) { lines[node] = append(lines[node], more...) }
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		if bytes.HasPrefix(text, []byte("\xff\xfe")) { // zeros alone do not tell: a power cut leaves some in a log
			return nil, fmt.Errorf("%s is UTF-16, as PowerShell writes it: save it as UTF-8", file)
		}
		text = bytes.TrimPrefix(text, []byte("\ufeff")) // Notepad's mark
		var report struct {
			Nodes  []struct{ Name string }
			Events []Line
		}
		if json.Unmarshal(text, &report) != nil || report.Events == nil {
			report.Events = readLog(string(text))
		}
		for _, node := range report.Nodes {
			add(node.Name) // it may have logged nothing
		}
		for _, l := range report.Events {
			for _, voter := range l.voters() {
				add(voter)
			}
			l.Start = l.isStart() // an older node drops the field when it relays the event
			if l.Start || causes[l.rule()] != nil && l.Last != "" {
				add(l.Node, l)
			}
		}
	}
	for node := range lines {
		slices.SortStableFunc(lines[node], func(a, b Line) int { return cmp.Compare(a.At, b.At) })
		lines[node] = slices.Compact(lines[node]) // two reports may have the same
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
	return all, nil
}

// field is one of a line that slog has written as text.
var field = regexp.MustCompile(`(\w+)=("(?:[^"\\]|\\.)*"|\S*)`)

// readLog reads what nodes logged, as text or as JSON. Docker and journald write a prefix before it.
func readLog(text string) (lines []Line) {
	for line := range strings.Lines(text) {
		fields := map[string]any{}
		if k := strings.Index(line, "{"); k < 0 || json.Unmarshal([]byte(line[k:]), &fields) != nil {
			for _, m := range field.FindAllStringSubmatch(line, -1) {
				value, err := strconv.Unquote(m[2])
				if err != nil {
					value = m[2]
				}
				fields[m[1]] = value
			}
		}
		get := func(name string) string {
			if fields[name] == nil {
				return ""
			}
			return fmt.Sprint(fields[name])
		}
		at, _ := time.Parse(time.RFC3339Nano, get("time"))
		term, _ := strconv.ParseUint(get("term"), 10, 64)
		lines = append(lines, Line{at.UnixMicro(), get("node"), get("msg"), get("rule"), raft.Term(term), get("peer"), get("last"), get("voters"), get("start") == "true"})
	}
	return lines
}
