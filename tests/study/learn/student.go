package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"

	"dbdb/tests/study/learn/lab"
)

// student is the state of an interactive run of the course.
type student struct {
	out     io.Writer
	judge   *judge
	book    *workbook
	current *exercise

	found            *lab.Finding
	isRight          bool
	hasPassedChapter bool // whether all functions have passed together since the last save
	sure             byte // the key that must be pressed again to confirm
	page             *exec.Cmd
}

// start begins the first chosen exercise that is unwritten. If none is chosen, it resumes where the student left off.
func (s *student) start(chosen []*exercise) error {
	fmt.Fprint(s.out, indent("", fmt.Sprintf("You implement Raft in %d exercises. In the output, 3@2 is the log entry with index 3 and term 2.", len(mainPath))))
	e := exercises[0]
	for _, other := range exercises { // the empty function, or else the last one that was written
		if s.book.isBegun(other) && !s.book.isEmpty(e) {
			e = other
		}
	}
	if len(chosen) > 1 {
		chosen = where(chosen, isRequired)
	}
	if len(chosen) > 0 {
		e = chosen[max(0, slices.IndexFunc(chosen, s.isUnwritten))]
	}
	if s.book.syntaxError() != nil { // the verdict shows it
		s.current = e
		return nil
	}
	return s.begin(e)
}

// begin makes e the current exercise, and replaces other untouched stubs with the shipped functions.
func (s *student) begin(e *exercise) error {
	for _, other := range exercises {
		if other != e && s.book.isUntouched(other) {
			if err := s.book.remove(other); err != nil {
				return err
			}
		}
	}
	isNew := s.current == nil || s.current.chapter != e.chapter
	if s.current = e; isNew && !slices.ContainsFunc(e.exercises, s.book.isWritten) {
		s.showChapter()
	}
	if s.book.solution(e) == nil {
		if err := s.book.add(e); err != nil {
			return err
		}
	}
	m := s.book.solution(e)
	if m == nil {
		return s.book.syntaxError()
	}
	title := fmt.Sprintf("Exercise %d of %d", slices.Index(mainPath, e)+1, len(mainPath))
	if e.isOptional {
		title = "Optional exercise"
	}
	fmt.Fprintf(s.out, "\n%s, %s: %s\nWrite it in %s:%d. Each time you save, the verdict appears here.\n",
		title, e.name, e.paper, m.path, m.line()+1)
	return nil
}

func (s *student) showChapter() {
	c := s.current.chapter
	fmt.Fprintf(s.out, "\n── Chapter %d of %d: %s ──\n\n%s\n", c.number, len(chapters), c.title, c.page)
	fmt.Fprintln(s.out, "Press l for this chapter's lesson in the playground. Leave its code pane closed: it shows the answers.")
}

func (s *student) isUnwritten(e *exercise) bool { return !s.book.isWritten(e) }

// next returns the next exercise of the main path that is not written, or nil.
func (s *student) next() *exercise {
	for _, e := range slices.Concat(exercises[s.current.place+1:], exercises[:s.current.place]) {
		if isRequired(e) && s.isUnwritten(e) {
			return e
		}
	}
	return nil
}

// answer judges the saved files, and prints the verdict.
func (s *student) answer() {
	fmt.Fprintln(s.out)
	progress(s.waitNotice())
	s.found, s.isRight = nil, false
	s.hasPassedChapter = false
	err := s.verdict()
	progress("")
	const keys = "? hint · l lesson · c chapter · b start over · s skip · q quit\n"
	switch e := s.current; {
	case err != nil:
		fmt.Fprint(s.out, failure(err), keys)
	case s.book.isEmpty(e):
		fmt.Fprintf(s.out, "✗ %s is empty. Its comment is the specification.\n%s", e.name, keys)
	case s.found == nil:
		s.isRight = true
		s.showSuccess()
	case s.found.Script == nil:
		fmt.Fprint(s.out, "✗ ", e.name, "\n", describe(s.found, s.book.reached()), keys)
	default:
		fmt.Fprint(s.out, "✗ ", e.name, "\n", describe(s.found, s.book.reached()), "p playground · d debug · ", keys)
	}
}

func (s *student) waitNotice() string {
	if s.judge.base == nil {
		return "Compiling and testing. The first time, this can take a minute …"
	}
	return "Compiling and testing …"
}

func (s *student) verdict() (err error) {
	if err := s.book.reopen(nil); err != nil {
		return err
	}
	if s.book.syntaxError() == nil && s.book.solution(s.current) == nil {
		return fmt.Errorf("%s has no function %s. Did your editor save an old copy? Press b to add it again", s.current.studentFile(), s.current.name)
	}
	// An empty function is compiled too, so that the first real attempt does not wait for a full build.
	if err = s.judge.compile(s.book, nil); err == nil && !s.book.isEmpty(s.current) {
		s.found, err = s.judge.judge(s.book, s.current, quickSchedules)
	}
	return err
}

func (s *student) showSuccess() {
	e := s.current
	fmt.Fprintf(s.out, "✓ %s is correct: it passes all cases, and its clusters stay safe and live under faults.\n\n", e.name)
	if !sameCode(s.book.solution(e).body(), e.reference) {
		fmt.Fprintf(s.out, "The reference, for comparison:\n%s\n", strings.ReplaceAll(e.reference, "\t", "    "))
	}
	written := len(where(mainPath, s.book.isWritten))
	fmt.Fprintf(s.out, "%s\nYou have written %d of %d functions.", indent("", e.why), written, len(mainPath))
	if e.puzzle != "" {
		fmt.Fprintf(s.out, " Puzzle %s is Raft without this rule: press p to open it.", e.puzzle)
	}
	if s.isAtEndOfChapter() {
		fmt.Fprint(s.out, "\nPress Enter to finish this chapter with a harder test of all your functions, or q to quit.\n")
		return
	}
	fmt.Fprintf(s.out, "\nPress Enter for the next exercise, %s, or q to quit.\n", s.next().name)
}

// press handles a key press.
func (s *student) press(key byte) error {
	hasScript, wasAsked := s.found != nil && s.found.Script != nil, s.sure == key
	s.sure = 0
	switch {
	case key == '?':
		fmt.Fprint(s.out, indent("", s.current.hint))
	case key == 'c':
		s.showChapter()
	case key == 'l':
		return s.open("#lessons/" + s.current.lesson)
	case key == 'p' && s.hasPassedChapter:
		return s.open(ownPlay)
	case key == 'p' && hasScript:
		return s.open(address(s.found))
	case key == 'p' && s.isRight && s.current.puzzle != "":
		return s.open("#puzzle/" + s.current.puzzle)
	case key == 'd' && hasScript:
		return s.debug()
	case key == '\n' && s.isRight && s.isAtEndOfChapter() && !s.hasPassedChapter:
		return s.finishChapter()
	case key == '\n' && s.isRight, key == 'b', key == 's':
		return s.moveOn(key, wasAsked)
	}
	return nil
}

// moveOn goes to the next exercise. The key b restarts the current exercise instead.
func (s *student) moveOn(key byte, isSure bool) error {
	if err := s.book.reopen(nil); err != nil {
		return err
	}
	if err := s.book.syntaxError(); err != nil {
		return fmt.Errorf("correct the syntax first: %w", err)
	}
	e, to := s.current, s.next()
	if key == 'b' {
		to = e
	}
	m, givesUp := s.book.solution(e), key == 'b' || key == 's' && !s.isRight
	switch {
	case to == nil:
		fmt.Fprintln(s.out, "No other exercise is left.")
		return nil
	case givesUp && m != nil && s.book.started(e) == nil:
		return fmt.Errorf("you edited %s in %s itself, and the course does not change your work there", e.name, m.path)
	case givesUp && m != nil && !s.book.isUntouched(e) && !isSure:
		s.sure = key
		fmt.Fprintf(s.out, "This moves your %s to %s. Press %c again if you are sure.\n", e.name, m.path+oldSuffix, key)
		return nil
	case givesUp:
		if err := s.book.remove(e); err != nil {
			return err
		}
	}
	if givesUp && key == 's' {
		fmt.Fprintf(s.out, "The shipped %s is in use. make learn RULE=%[1]s returns to this exercise.\n", e.name)
	}
	defer s.answer()
	return s.begin(to)
}

// debug saves the counterexample, and prints how to stop in the student's function.
func (s *student) debug() error {
	const file = "bin/counterexample.txt"
	script := "# A counterexample of make learn.\n" + strings.Join(s.found.Script, "\n----\n\n") + "\n----\n"
	if err := errors.Join(os.MkdirAll(path.Dir(file), 0o755), os.WriteFile(file, []byte(script), 0o644)); err != nil {
		return err
	}
	e := s.current
	fmt.Fprintf(s.out, "  dlv test ./tests/scripts -- -test.run TestScripts -lanes -script ../../%s\n  (dlv) break %s.(*%s).%s\n  (dlv) continue\n",
		file, path.Base(path.Dir(e.file)), e.empty.receiver(), e.name)
	return nil
}
