package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"dbdb/tests/study/learn/lab"
)

type status string

const (
	passed    status = "passed"
	failed    status = "failed"
	unwritten status = "unwritten"
)

// grade is the verdict on one exercise.
type grade struct {
	Exercise   string `json:"exercise"`
	Chapter    string `json:"chapter"`
	Status     status `json:"status"`
	Message    string `json:"message,omitempty"`
	Playground string `json:"playground,omitempty"` // the address of the counterexample
}

func (g *grade) fail(found *lab.Finding, err error, reached int) {
	g.Status = failed
	if err != nil {
		g.Message = labelled("error", []string{err.Error()})
		return
	}
	if g.Message = describe(found, reached); found.Script != nil {
		g.Playground = address(found)
	}
}

// gradeAll judges each solution by its direct cases. It then runs the passing solutions together in clusters.
func gradeAll(j *judge, w *workbook, chosen []*exercise) []*grade {
	var grades []*grade
	var broken error
	if slices.ContainsFunc(chosen, w.isWritten) || w.syntaxError() != nil {
		broken = j.compile(w, nil)
	}
	passing := lab.Solutions{}
	for _, e := range chosen {
		g := &grade{Exercise: e.name, Chapter: e.chapter.name, Status: unwritten}
		grades = append(grades, g)
		switch {
		case w.syntaxError() != nil || broken != nil && w.isWritten(e):
			g.fail(nil, broken, 0)
		case w.isEmpty(e):
			g.Message = labelled("error", []string{"its function in " + w.solution(e).path + " is empty"})
		case w.isWritten(e):
			progress("Judging " + e.name + " …")
			found, err := j.judge(w, e, 0)
			if found != nil && !found.Hangs {
				// The second run adds a scenario, but may miss a nondeterministic mistake.
				illustrated, _ := j.judge(w, e, quickSchedules)
				found = cmp.Or(illustrated, found)
			}
			if found != nil || err != nil {
				g.fail(found, err, w.reached())
			} else {
				g.Status, passing[e.name] = passed, yours
			}
		}
	}
	gradeTogether(j, w, grades, passing)
	progress("")
	return grades
}

// printGrades prints a line for each exercise. An exercise that was not begun does not fail.
func printGrades(out io.Writer, grades []*grade) (err error) {
	shown := ""
	for _, g := range grades {
		switch {
		case g.Status == passed:
			fmt.Fprintln(out, "✓", g.Exercise)
		case g.Message == "":
			fmt.Fprintln(out, "✓", g.Exercise, "(unchanged)")
		case g.Message == shown:
			fmt.Fprintln(out, "✗", g.Exercise, "(as above)")
		default:
			fmt.Fprintf(out, "✗ %s\n%s", g.Exercise, g.Message)
			if g.Playground != "" {
				fmt.Fprintf(out, "  go run ./tests/study/playground -open '%s'\n", g.Playground)
			}
			shown, err = g.Message, errors.New("some exercises are incorrect")
		}
	}
	return err
}

// printJSON prints the grades for a teacher's script. Each exercise must be written and correct.
func printJSON(out io.Writer, grades []*grade) error {
	report := struct {
		Passed    int      `json:"passed"`
		Total     int      `json:"total"`
		Exercises []*grade `json:"exercises"`
	}{0, len(grades), grades}
	for _, g := range grades {
		if g.Status == passed {
			report.Passed++
		}
	}
	encoder := json.NewEncoder(out)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(report); err != nil || report.Passed == report.Total {
		return err
	}
	return fmt.Errorf("%d of %d exercises passed", report.Passed, report.Total)
}
