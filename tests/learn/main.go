// Command learn is a course in implementing Raft. It replaces one rule of Figure 2 at a time with a
// stub in raft/rules.go. Each time you save the file, it runs the scenarios in tests/scripts on your
// code and on the reference implementation, and shows the first difference.
//
//	make learn              starts or resumes the course
//	make learn RULE=vote    starts or resumes this rule
//	make learn < /dev/null  checks the current rule once
//	make learn CHECK=1      checks each rule that you wrote, and fails if one is wrong
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"dbdb/tests/mutants/mutant"

	"golang.org/x/term"
)

func main() {
	check := flag.Bool("check", false, "check all rules, and fail if one is wrong")
	flag.Parse()
	if err := run(*check, flag.Arg(0)); err != nil {
		fmt.Fprintln(os.Stderr, "learn:", err)
		os.Exit(1)
	}
}

// run removes its files also when a signal ends it.
func run(check bool, rule string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	progress("Compiling Raft. The first time, this takes a minute …")
	j, err := newJudge(ctx)
	defer j.close()
	progress("")
	switch {
	case err != nil:
		return err
	case check:
		return checkAll(j)
	}
	return learn(j, rule)
}

func learn(j *judge, rule string) error {
	l, err := newLearner(j, rule)
	if err != nil {
		return err
	}
	defer l.closePage()
	if l.answer(); !term.IsTerminal(int(os.Stdin.Fd())) {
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
	for saved := time.Tick(100 * time.Millisecond); ; {
		select {
		case <-l.ctx.Done():
			return nil
		case key := <-keys:
			if key == 'q' {
				fmt.Printf("make learn resumes here. git checkout %s restores the reference implementation.\n", mutant.RulesFile)
				return nil
			}
			if err := l.press(key); err != nil {
				fmt.Print(indent("✗ ", err.Error()))
			}
		case <-saved:
			if text, _ := os.ReadFile(mutant.RulesFile); len(text) > 0 && source(text) != l.text {
				l.answer()
			}
		}
	}
}

func stty(args ...string) {
	c := exec.Command("stty", args...)
	c.Stdin = os.Stdin
	_ = c.Run()
}

// checkAll prints a line for each rule, and what is wrong with it.
func checkAll(j *judge) error {
	text, err := readRules()
	if err != nil {
		return err
	}
	for _, e := range exercises {
		if text.rule(e.rule) == j.shipped.rule(e.rule) {
			fmt.Println("✓", e.rule, "(unchanged)")
			continue
		}
		found, wrong := j.judge(text, e)
		if found == nil && wrong == nil {
			fmt.Println("✓", e.rule)
			continue
		}
		if wrong == nil {
			wrong = errors.New(found.String())
		}
		fmt.Printf("✗ %s\n%s\n", e.rule, wrong)
		err = errors.New("some rules are incorrect")
	}
	return err
}
