package main

import (
	"cmp"
	"encoding/json"
	"math"
	"os"
	"slices"
	"strings"
)

// results has the fields of results.json, as in Gradescope's "Autograder Specifications".
type results struct {
	Score         float64 `json:"score"`
	ExecutionTime int     `json:"execution_time"` // in seconds
	Output        string  `json:"output"`
	Tests         []test  `json:"tests"`
}

type test struct {
	Name     string  `json:"name"`
	Number   string  `json:"number"`
	Score    float64 `json:"score"`
	MaxScore float64 `json:"max_score"`
	Output   string  `json:"output"`
}

// finish puts the tests in order, and adds up their rounded scores.
func (r *results) finish() {
	round := func(score float64) float64 { return math.Round(score*10) / 10 }
	slices.SortFunc(r.Tests, func(a, b test) int { return cmp.Compare(a.Number, b.Number) })
	for i := range r.Tests {
		r.Tests[i].Score = round(r.Tests[i].Score)
		r.Score = round(r.Score + r.Tests[i].Score)
	}
}

func (r *results) write(path string) error {
	text, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(path, append(text, '\n'), 0o644)
}

// removeResults removes only a regular file, because the path may be /dev/null or /dev/stdout.
func removeResults(path string) {
	info, err := os.Lstat(path)
	if err == nil && info.Mode().IsRegular() {
		_ = os.Remove(path) // The exit code already says that there is no grade.
	}
}

// shorten keeps the beginning of a message, and ends it with a line break.
func shorten(message string) string {
	const maxBytes = 3000
	if len(message) > maxBytes {
		message = strings.ToValidUTF8(message[:maxBytes], "") + "…"
	}
	return strings.TrimSpace(message) + "\n"
}
