package grade

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// PrintText prints a line for each exercise, and returns an error if one is wrong or empty. An exercise that was not
// begun does not fail.
func PrintText(out io.Writer, grades []*Grade) error {
	lastMessage := ""
	for _, g := range grades {
		switch {
		case g.Status == Passed:
			fmt.Fprintln(out, "✓", g.Exercise)
		case g.Message == "": // The exercise is not begun, so the shipped function is in use.
			fmt.Fprintln(out, "✓", g.Exercise, "(unchanged)")
		case g.Message == lastMessage:
			fmt.Fprintln(out, "✗", g.Exercise, "(as above)")
		default:
			fmt.Fprintf(out, "✗ %s\n%s", g.Exercise, g.Message)
			if g.Playground != "" {
				fmt.Fprintf(out, "  go run ./tests/study/playground -open '%s'\n", g.Playground)
			}
			lastMessage = g.Message
		}
	}
	if lastMessage != "" {
		return errors.New("some exercises are incorrect")
	}
	return nil
}

// report is the document that GRADE=1 prints.
type report struct {
	Passed    int      `json:"passed"`
	Total     int      `json:"total"`
	Exercises []*Grade `json:"exercises"`
}

// PrintJSON prints the grades for a teacher's script. It returns an error unless each exercise is written and correct.
func PrintJSON(out io.Writer, grades []*Grade) error {
	r := report{Total: len(grades), Exercises: grades}
	for _, g := range grades {
		if g.Status == Passed {
			r.Passed++
		}
	}
	encoder := json.NewEncoder(out)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(r); err != nil {
		return err
	}
	if r.Passed < r.Total {
		return fmt.Errorf("%d of %d exercises passed", r.Passed, r.Total)
	}
	return nil
}
