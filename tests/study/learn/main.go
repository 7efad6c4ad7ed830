// Command learn is a course in implementing Raft. It adds one function at a time to the file
// exercises.go of its package, where it replaces the shipped one, and judges it after each save.
//
//	make learn              starts or resumes the course
//	make learn RULE=vote    goes to an exercise, or to a chapter such as snapshots
//	make learn < /dev/null  judges the current exercise once
//	make learn CHECK=1      judges all that you wrote, and fails if something is wrong
//	make learn GRADE=1      also fails unwritten exercises, and prints JSON; RULE=course grades all
//	make learn RESTORE=1    restores the shipped code, and keeps yours for the next make learn
//
// raft/README.md describes the judge.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"dbdb/tests/mutants/mutant"

	"golang.org/x/term"
)

type options struct {
	check, grade, restore, own, ready bool
	rule                              string
}

func main() {
	var o options
	flag.BoolVar(&o.check, "check", false, "judge all solutions, and fail if one is wrong")
	flag.BoolVar(&o.grade, "grade", false, "as -check, but also fail unwritten exercises, and print JSON")
	flag.BoolVar(&o.restore, "restore", false, "restore the shipped code, and keep the solutions")
	flag.BoolVar(&o.own, "own", false, "print yes if the code has a student's solution")
	flag.BoolVar(&o.ready, "ready", false, "fail if a function is still empty")
	playground := flag.Bool("playground", false, "run the playground on the shipped code, with the arguments after --")
	flag.Parse()
	o.rule = flag.Arg(0)
	var err error
	if *playground {
		err = runPlayground(flag.Args())
	} else {
		err = run(o)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "learn:", err)
		os.Exit(1)
	}
}

// run executes the command. It removes its temporary files even after a signal.
func run(o options) error {
	chosen, err := choose(o.rule)
	if err != nil {
		return err
	}
	if o.restore {
		if err = pause(); err == nil {
			fmt.Println("The shipped functions are in use. make learn resumes the course.")
		}
		return err
	}
	w, err := openWorkbook()
	switch {
	case err != nil:
		return err
	case o.own:
		if slices.ContainsFunc(exercises, w.isBegun) {
			fmt.Println("yes")
		}
		return nil
	case o.ready:
		return checkReady(w)
	case (o.check || o.grade) && len(pausedFiles()) > 0:
		return fmt.Errorf("%s is set aside, and would not be judged. make learn puts it back", pausedFiles()[0]+pausedSuffix)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	j, err := newJudge(ctx)
	if err != nil {
		return err
	}
	defer j.close()
	if !o.check && !o.grade {
		if o.rule == "" {
			chosen = nil
		}
		return learn(&student{out: os.Stdout, judge: j, book: w}, chosen)
	}
	if o.grade {
		chosen = graded(w, o.rule, chosen)
	}
	grades := gradeAll(j, w, chosen)
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case o.grade:
		return printJSON(os.Stdout, grades)
	}
	err = printGrades(os.Stdout, grades)
	if err != nil && len(mutant.StudentFiles(".")) == 0 {
		return errChangedCore
	}
	return err
}

// errChangedCore is the verdict for someone who has edited the shipped functions, and never began the course.
var errChangedCore = errors.New("the changed functions above fail the checks for standard Raft. " +
	"If you are building a variant, raft/CHANGING.md says which checks to skip or adapt")

func checkReady(w *workbook) error {
	if k := slices.IndexFunc(exercises, w.isEmpty); k >= 0 {
		e := exercises[k]
		return fmt.Errorf("%s in %s is empty. Write it with make learn, or use the shipped code with make learn RESTORE=1", e.name, w.solution(e).path)
	}
	return nil
}

func learn(s *student, chosen []*exercise) error {
	if err := s.book.reopen(resume()); err != nil {
		return err
	}
	if err := s.start(chosen); err != nil {
		return err
	}
	defer s.closePage()
	if s.answer(); !term.IsTerminal(int(os.Stdin.Fd())) {
		return nil
	}
	stty("-icanon", "-echo") // a key works without Enter
	defer stty("icanon", "echo")
	keys := make(chan byte)
	go func() {
		for key := []byte{0}; ; keys <- key[0] {
			if _, err := os.Stdin.Read(key); err != nil {
				key[0] = 'q'
			}
		}
	}()
	for poll := time.Tick(100 * time.Millisecond); ; {
		select {
		case <-s.judge.ctx.Done():
			return nil
		case key := <-keys:
			if key == 'q' {
				fmt.Println("make learn resumes here. make learn RESTORE=1 restores the shipped code, and keeps yours.")
				return nil
			}
			if err := s.press(key); err != nil {
				fmt.Print(failure(err))
			}
		case <-poll:
			if s.book.wasSaved() {
				s.answer()
			}
		}
	}
}

// wasSaved reports whether a file has changed. An editor may empty or remove a file while it saves it.
func (w *workbook) wasSaved() bool {
	for _, files := range []map[string]*source{w.own, w.shipped} {
		for file, s := range files {
			if text, _ := os.ReadFile(file); len(text) > 0 && mutant.Shipped(string(text)) != mutant.Shipped(s.text) {
				return true
			}
		}
	}
	return slices.ContainsFunc(mutant.StudentFiles("."), func(file string) bool { return w.own[file] == nil })
}

func stty(args ...string) {
	c := exec.Command("stty", args...)
	c.Stdin = os.Stdin
	_ = c.Run()
}
