package main

import (
	"context"
	"fmt"
	"slices"
)

// This file tests the student's functions together at the end of a chapter. Until then, each function has run only with
// the shipped code, so two functions may make conflicting assumptions.

func (s *student) isAtEndOfChapter() bool {
	next := s.next()
	return next == nil || next.chapter != s.current.chapter
}

// finishChapter runs all the student's functions together.
func (s *student) finishChapter() error {
	if err := s.book.reopen(nil); err != nil {
		return err
	}
	fmt.Fprintln(s.out, "\nYour functions now run together, in clusters with faults. This takes some seconds.")
	grades := gradeAll(s.judge, s.book, where(exercises, s.book.isWritten))
	if s.judge.ctx.Err() != nil {
		return context.Cause(s.judge.ctx)
	}
	return s.concludeChapter(grades)
}

// concludeChapter shows the failed grades, or offers Play if all passed. The next chapter must wait for a key,
// because it begins with an empty function, on which no cluster can run.
func (s *student) concludeChapter(grades []*grade) error {
	failures := slices.DeleteFunc(grades, func(g *grade) bool { return g.Status == passed })
	if len(failures) > 0 {
		_ = printGrades(s.out, failures) // Its error only says that there are failures.
		fmt.Fprintf(s.out, "Correct the code, save, and press Enter again. For hints, quit and run make learn RULE=%s.\n", failures[0].Exercise)
		if s.next() != nil {
			fmt.Fprintln(s.out, "Or press s to go on regardless.")
		}
		return nil
	}
	fmt.Fprintln(s.out, "✓ Together, your functions keep every cluster safe and live.")
	s.offerOptionalExercises()
	s.hasPassedChapter = true
	fmt.Fprintln(s.out, "Press p to watch five servers run on your functions, and to crash and partition them.")
	if s.next() == nil {
		fmt.Fprint(s.out, closingText)
	} else {
		fmt.Fprintln(s.out, "Press Enter for the next chapter.")
	}
	return nil
}

func (s *student) offerOptionalExercises() {
	left := where(s.current.chapter.exercises, s.isUnwritten)
	left = where(left, func(e *exercise) bool { return e.isOptional })
	for _, e := range left {
		fmt.Fprintf(s.out, "Optional, and mostly bookkeeping: make learn RULE=%s\n", e.name)
	}
	if len(left) > 0 && s.book.isFirstEdition() {
		fmt.Fprintln(s.out, "GRADE=1 requires the optional exercises until you have written a function of chapter 3 or 5.")
	}
}

const closingText = `
This is the end of the course. Press q, and try your Raft:
  make partition          simulates the whole database under faults, and checks every guarantee
  make run                runs three nodes of a database, until Ctrl-C
  make sim SEEDS=2000     simulates 2,000 clusters with partitions, crashes and disk faults
  make learn RULE=vote    goes back to an exercise
  make learn RESTORE=1    restores the shipped code, and keeps yours
`
