package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"dbdb/tests/mutants/mutant"
)

// film is what is read here of a play.Film. Package play itself depends on the learner's rules, which
// may not compile.
type film struct {
	Steps []struct {
		Command string   `json:"cmd"`
		Events  []event  `json:"events"`
		Why     []string `json:"why"`
		Servers []server `json:"servers"`
	} `json:"steps"`
}

type event struct {
	Kind   string `json:"k"`
	At     int    `json:"at"`
	Peer   int    `json:"to"`
	Label  string `json:"label"`
	Text   string `json:"text"`
	Rule   string `json:"rule"`
	Source string `json:"src"`
}

type server struct {
	Name   string `json:"name"`
	Role   string `json:"role"`
	Term   int    `json:"term"`
	Vote   string `json:"vote"`
	Commit int    `json:"commit"`
	Log    []struct {
		Term int `json:"t"`
	} `json:"log"`
}

// judge compares what the learner's servers do with what Raft's do.
type judge struct {
	compiler
	shipped source
	raft    *core           // with the shipped rules
	films   map[string]film // of raft, by script
}

// newJudge begins to judge until ctx ends. Also after an error, the caller must close the judge.
func newJudge(ctx context.Context) (*judge, error) {
	j := &judge{films: map[string]film{}}
	rules, err := mutant.ShippedRules()
	if err != nil {
		return j, err
	}
	j.shipped = source(rules)
	if j.compiler, err = newCompiler(ctx, j.shipped); err != nil {
		return j, err
	}
	file, err := j.build("raft", j.shipped)
	if err != nil {
		return j, err
	}
	j.raft, err = start(file)
	return j, err
}

// close removes the files. The core of Raft ends with its input.
func (j *judge) close() { _ = os.RemoveAll(j.dir) }

// judge finds what is wrong with one rule of a file. The others are the shipped ones, if that compiles.
func (j *judge) judge(text source, e exercise) (*difference, error) {
	if _, below, _ := strings.Cut(text.rule(e.rule), isEmpty+"\n"); below != "" {
		return nil, fmt.Errorf("your code never runs, because the line above it returns: delete the line with %q", strings.TrimSpace(isEmpty))
	}
	alone := text
	for _, other := range exercises {
		if other.rule != e.rule {
			alone = alone.with(other.rule, j.shipped.rule(other.rule))
		}
	}
	file, err := j.build("yours", alone)
	if err != nil {
		file, err = j.build("yours", text)
	}
	if err != nil {
		return nil, err
	}
	yours, err := start(file)
	if err != nil {
		return nil, err
	}
	defer yours.stop()
	return j.compare(yours, e.scripts)
}

// difference is the first thing that the learner's servers do in another way.
type difference struct {
	script string // its file
	step   int
	server string
	text   string
}

// compare plays all transcripts, these first, until there is a difference.
func (j *judge) compare(yours *core, first []string) (*difference, error) {
	paths, err := filepath.Glob("tests/scripts/[0-9]*/*.txt")
	rank := func(path string) int {
		k := slices.IndexFunc(first, func(name string) bool { return strings.HasPrefix(path, "tests/scripts/"+name) })
		return cmp.Or(k+1, len(first)+1)
	}
	slices.SortStableFunc(paths, func(a, b string) int { return rank(a) - rank(b) })
	for _, path := range paths {
		script, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		if _, known := j.films[path]; !known {
			if j.films[path], err = j.raft.play(string(script)); err != nil {
				return nil, fmt.Errorf("%s: %w", path, err)
			}
		}
		film, ended := yours.play(string(script))
		d := film.differs(j.films[path])
		if ended != nil {
			d = &difference{text: indent("  ", ended.Error())}
		}
		if d != nil {
			d.script = strings.TrimSuffix(path, ".txt")
			return d, nil
		}
	}
	return nil, err
}

// number begins the name of the transcript, as 01-election/01.
func (d *difference) number() string {
	number, _, _ := strings.Cut(filepath.Base(d.script), "-")
	return filepath.Base(filepath.Dir(d.script)) + "/" + number
}

func (d *difference) String() string {
	_, title, _ := strings.Cut(filepath.Base(d.script), "-")
	title = strings.ToUpper(title[:1]) + strings.ReplaceAll(title[1:], "-", " ")
	return indent("✗ ", fmt.Sprintf("%s (tests/scripts/%s)", title, d.number())) + d.text
}

// reaction is what happens at once after a command or a message. The first event is that message.
type reaction []event

func reactions(events []event) []reaction {
	all := []reaction{{{}}}
	for _, e := range events {
		if e.Kind == "received" {
			all = append(all, nil)
		}
		all[len(all)-1] = append(all[len(all)-1], e)
	}
	return all
}

// isOwn reports whether raft/rules.go has told this event. A learner's code tells none.
func (e event) isOwn() bool { return strings.HasPrefix(e.Source, "rules.go") }

// without returns the events that another reaction lacks.
func (r reaction) without(other reaction) reaction {
	return slices.DeleteFunc(slices.Clone(r), func(e event) bool { return e.isOwn() || slices.Contains(other, e) })
}

func (yours film) differs(raft film) *difference {
	for k, want := range raft.Steps[:min(len(yours.Steps), len(raft.Steps))] {
		have := append(reactions(yours.Steps[k].Events), nil)
		for i, w := range reactions(want.Events) {
			h := have[min(i, len(have)-1)]
			extra, lacks := h.without(w), w.without(h)
			if len(extra)+len(lacks) == 0 {
				continue
			}
			at := cmp.Or(slices.Concat(lacks, extra)[0].At, w[0].At, 1)
			name, text := want.Servers[at-1].Name, ""
			if k > 0 && i < 2 { // it is as the last step left it
				text = indent("  ", raft.Steps[k-1].Servers[at-1].String())
			}
			if m := w[0]; m.Kind != "" {
				text += indent("  ", fmt.Sprintf("%s receives from n%d: %s %s", name, m.Peer, m.Label, m.Text))
			} else {
				text += indent("  ", "The next command of the script: "+want.Command)
			}
			text += extra.tell("your "+name, at) + lacks.tell("correct "+name, at) + w.why(name, at, want.Why)
			return &difference{step: k, server: name, text: text}
		}
	}
	return nil
}

// why says which rules a server of Raft followed, and what made it refuse a message or wait.
func (r reaction) why(name string, at int, reasons []string) (text string) {
	label := "because"
	say := func(reason string) { text, label = text+indent(fmt.Sprintf("    %-12s", label), reason), "" }
	for _, e := range r {
		if e.isOwn() && e.At == at {
			say(fmt.Sprintf("%s %s [%s]", name, e.Text, e.Rule))
		}
	}
	begins := map[string]string{"RequestVote": fmt.Sprintf("%s does not vote for n%d:", name, r[0].Peer), "AppendEntries": name + " rejects", "AppendEntriesReply": "entry "}[r[0].Label]
	for _, reason := range reasons {
		if begins != "" && strings.HasPrefix(reason, begins) {
			say(reason)
		}
	}
	return text
}

// tell lists what a server does.
func (r reaction) tell(who string, at int) string {
	text := ""
	for _, e := range r {
		what, _, _ := strings.Cut(e.Text, "\n") // below are the calls that led to a panic
		if e.Kind == "sent" {
			what = fmt.Sprintf("→ n%d %s %s", e.Peer, e.Label, what)
		}
		if e.At == at || e.At == 0 {
			text += indent(fmt.Sprintf("    %-12s", who), strings.TrimPrefix(what, "CHECK FAILED: "))
			who = ""
		}
	}
	return cmp.Or(text, indent(fmt.Sprintf("    %-12s", who), "does nothing"))
}

func (s server) String() string {
	text := fmt.Sprintf("%s, a %s, has currentTerm %d, votedFor %s, commitIndex %d, log", s.Name, s.Role, s.Term, cmp.Or(s.Vote, "null"), s.Commit)
	for k, e := range s.Log {
		text += fmt.Sprintf(" %d@%d", k+1, e.Term)
	}
	return text
}
