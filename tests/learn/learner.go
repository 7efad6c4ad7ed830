package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"dbdb/tests/mutants/mutant"

	"golang.org/x/term"
)

// learner is a person who writes the rules.
type learner struct {
	*judge
	exercise
	text    source // that was judged
	found   *difference
	isRight bool
	sure    byte // the key that asked: are you sure?
	page    *exec.Cmd
}

// newLearner begins with this rule; with "", where the learner left.
func newLearner(j *judge, rule string) (l *learner, err error) {
	l = &learner{judge: j}
	if l.text, err = readRules(); err != nil {
		return nil, err
	}
	fmt.Print(indent("", "You implement the rules of Raft, and the scenarios in tests/scripts check them. In the output, 3@2 is the entry with index 3 and term 2."))
	for _, e := range exercises { // the empty rule, or else the last one that was written
		if e.rule == rule || rule == "" && !l.isShipped(e) && !l.text.isEmpty(l.exercise) {
			l.exercise = e
		}
	}
	switch {
	case l.rule == "" && rule != "":
		return nil, fmt.Errorf("there is no rule %q in %s", rule, mutant.RulesFile)
	case l.rule == "":
		return l, l.begin(exercises[0], false)
	case l.isShipped(l.exercise):
		return l, l.begin(l.exercise, false)
	}
	l.introduce()
	return l, nil
}

// progress says what takes time, in a line that the next output replaces.
func progress(text string) {
	if term.IsTerminal(int(os.Stdout.Fd())) {
		fmt.Print("\r\x1b[K" + text)
	}
}

func (l *learner) isShipped(e exercise) bool { return l.text.rule(e.rule) == l.shipped.rule(e.rule) }

// begin empties a rule. Another one that is empty, or the one that is given up, gets its shipped body back.
func (l *learner) begin(e exercise, givesUp bool) (err error) {
	if l.text, err = readRules(); err != nil {
		return err
	}
	for _, other := range exercises {
		if l.text.isEmpty(other) || givesUp && other.rule == l.rule {
			l.text = l.text.with(other.rule, l.shipped.rule(other.rule))
		}
	}
	l.exercise, l.text = e, l.text.with(e.rule, e.emptied(l.shipped.rule(e.rule)))
	l.introduce()
	return os.WriteFile(mutant.RulesFile, []byte(l.text), 0o644)
}

func (l *learner) introduce() {
	from, _ := l.text.body(l.rule)
	number := 1 + slices.IndexFunc(exercises, func(e exercise) bool { return e.rule == l.rule })
	fmt.Printf("\nRule %d of %d, %s: Figure 2, %s\nWrite its body in %s:%d. Each time you save the file, the result appears here.\n",
		number, len(exercises), l.rule, l.box, mutant.RulesFile, strings.Count(string(l.text[:from]), "\n")+1)
}

// next returns the next exercise whose rule is the shipped one, or none.
func (l *learner) next() (next exercise) {
	for _, e := range slices.Backward(exercises) {
		if e.rule == l.rule {
			break
		}
		if l.isShipped(e) {
			next = e
		}
	}
	return next
}

// answer judges what is in the file.
func (l *learner) answer() {
	fmt.Println()
	progress("Compiling and testing your rules …")
	var err error
	l.found, l.isRight = nil, false
	if l.text, err = readRules(); err == nil {
		l.found, err = l.judge.judge(l.text, l.exercise)
	}
	progress("")
	switch {
	case err != nil: // as the compiler says it
		for line := range strings.Lines(err.Error()) {
			fmt.Print(indent("✗ ", line))
		}
	case l.found != nil:
		fmt.Print(l.found, "p open in the playground · d debug · ? hint · b start over · s skip · q quit\n")
	case l.text.isEmpty(l.exercise):
		fmt.Printf("✗ %s is correct. Delete the words %q, because make build looks for them.\n", l.rule, strings.TrimSpace(isEmpty))
	case l.isShipped(l.exercise):
		fmt.Printf("✗ This is the reference implementation of %s. Did your editor save an old copy of the file? Press b to start over.\n", l.rule)
	default:
		l.isRight = true
		l.praise()
	}
}

func (l *learner) praise() {
	fmt.Printf("✓ %s is correct: it matches the reference implementation in all scenarios.\n\n", l.rule)
	if yours, rafts := code(l.text.rule(l.rule)), code(l.shipped.rule(l.rule)); yours != rafts {
		fmt.Printf("Yours:\n%s\nReference:\n%s\n", yours, rafts)
	}
	written := 0
	for _, e := range exercises {
		if !l.isShipped(e) {
			written++
		}
	}
	fmt.Printf("%s\nYou have written %d of %d rules.", indent("", l.why), written, len(exercises))
	if l.puzzle > 0 {
		fmt.Printf(" Puzzle %d is Raft without this rule: press p to open it.", l.puzzle)
	}
	if next := l.next(); next.rule != "" {
		fmt.Printf("\nPress Enter for the next rule, %s, or q to quit.\n", next.rule)
		return
	}
	fmt.Print(`

This is the end of Figure 2. With the rules in raft/rules.go,
  make run                     runs three nodes of a database
  make sim SEEDS=200           simulates 200 clusters with partitions, crashes and disk faults
  make learn RULE=vote         goes back to a rule
  git checkout raft/rules.go   restores the reference implementation
`)
}

// press does what a key says.
func (l *learner) press(key byte) error {
	next, sure := l.next(), l.sure == key || l.text.isEmpty(l.exercise)
	l.sure = 0
	switch {
	case key == '?':
		fmt.Print(indent("", l.hint))
	case key == 'p' && l.found != nil:
		_, chapter, _ := strings.Cut(filepath.Base(filepath.Dir(l.found.script)), "-")
		return l.open(fmt.Sprintf("#%s/%s/%d", chapter, filepath.Base(l.found.script), max(l.found.step-1, 0)))
	case key == 'p' && l.isRight && l.puzzle > 0:
		return l.open(fmt.Sprintf("#puzzle/%d", l.puzzle))
	case key == 'd' && l.found != nil:
		fmt.Printf("  dlv test ./tests/scripts -- -test.run TestScripts/%s -lanes\n  (dlv) break raft.(*Raft).%s\n  (dlv) condition 1 r.cfg.ID == %q\n  (dlv) continue\n",
			l.found.number(), l.rule, l.found.server)
	case key == '\n' && l.isRight && next.rule != "":
		defer l.answer()
		return l.begin(next, false)
	case key == 's' && next.rule == "":
		fmt.Println("This is the last rule.")
	case (key == 's' || key == 'b') && !sure:
		l.sure = key
		fmt.Printf("This deletes what you wrote in %s. Press %c again if you are sure.\n", l.rule, key)
	case key == 'b':
		defer l.answer()
		return l.begin(l.exercise, true)
	case key == 's':
		defer l.answer()
		return l.begin(next, true)
	}
	return nil
}

// open opens the page of tests/playground, with the learner's rules.
func (l *learner) open(address string) error {
	progress("Compiling the playground …")
	defer progress("")
	file := filepath.Join(l.dir, "playground")
	if _, err := l.tool("build", quickly, "-o", file, "./tests/playground"); err != nil {
		return err
	}
	l.closePage()
	l.page = exec.Command(file, "-http", "localhost:0", "-open", address)
	l.page.Stdout, l.page.Stderr = os.Stdout, os.Stderr
	return l.page.Start()
}

// closePage ends the server of the page.
func (l *learner) closePage() {
	if l.page != nil {
		_ = l.page.Process.Kill()
		_ = l.page.Wait()
	}
}
