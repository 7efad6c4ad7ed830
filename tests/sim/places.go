package sim

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// This file finds the code behind an event, for a printed run, the playground and the timelines. A stack trace
// gives only the call that traces or logs the event, which is often in another function. placetable.go
// therefore describes the statement that matters for each event, and this file looks up its line.

// Statement describes a line of code without its number, so that the description survives edits to the file.
type Statement struct {
	File   string
	Method string
	Text   string // selects the method's first line that contains it
}

// Statements returns all entries of placetable.go. A key is a raft.Rule, or names a log line by its event and the
// function that logs it, as in "sync in writeQueue".
func Statements() map[string]Statement {
	all := maps.Clone(logStatements)
	for rule, s := range ruleStatements {
		all[string(rule)] = s
	}
	return all
}

// Place is a line of the project's code.
type Place struct {
	File   string `json:"file"` // relative to the project's root
	Line   int    `json:"line"`
	Method string `json:"-"`
}

// String formats the place as "raft/rules.go:139".
func (p Place) String() string { return fmt.Sprintf("%s:%d", p.File, p.Line) }

// Places finds the Statements among the project's files. If an event has no place, the caller should show the
// line that reported the event.
func Places(project fs.FS) map[string]Place {
	places := map[string]Place{}
	for key, s := range Statements() {
		if place, found := s.find(project); found {
			places[key] = place
		}
	}
	return places
}

// localPlaces are the Places of the project that contains the working directory.
var localPlaces = sync.OnceValue(func() map[string]Place {
	dir, _ := os.Getwd() // After an error, no place is found.
	for dir != filepath.Dir(dir) {
		_, err := os.Stat(filepath.Join(dir, "go.mod"))
		if err == nil {
			break
		}
		dir = filepath.Dir(dir)
	}
	return Places(os.DirFS(dir))
})

// citation names the code of a Transition's rule, as in "advanceCommitIndex, raft/rules.go:139", or else the line
// that has traced the Transition.
func (e StageEvent) citation() string {
	place, found := localPlaces()[string(e.Event.Rule)]
	if !found {
		return "raft/" + e.Source
	}
	return fmt.Sprintf("%s, %v", place.Method, place)
}

// find returns the statement's line, or the method's first line if somebody has rewritten the statement. It
// reports false if the method does not exist, or is an exercise that the student has not solved yet.
func (s Statement) find(project fs.FS) (Place, bool) {
	file := s.File
	firstLineNumber, body := readMethod(project, file, s.Method)

	// During the course ("make learn"), the student writes some methods anew, in exercises.go. The shipped
	// method could give away the solution, so only the student's version counts. The exception is a method that
	// reports its own events with r.trace, because such a method is never an exercise.
	exercises := path.Join(path.Dir(file), "exercises.go")
	_, err := fs.Stat(project, exercises)
	isInCourse := err == nil
	mayBeExercise := !strings.Contains(body, "r.trace(")
	if isInCourse && mayBeExercise {
		file = exercises
		firstLineNumber, body = readMethod(project, file, s.Method)
	}
	isUnsolved := strings.Contains(body, "// Your code here.")
	if body == "" || isUnsolved {
		return Place{}, false
	}
	offset := slices.IndexFunc(strings.Split(body, "\n"), func(line string) bool {
		code, _, _ := strings.Cut(line, "//")
		return strings.Contains(code, s.Text)
	})
	offset = max(offset, 0) // No line matches if the statement was rewritten.
	return Place{File: file, Line: firstLineNumber + offset, Method: s.Method}, true
}

// readMethod returns the number of a method's first line, and the method's text from its parameters on.
// The text is empty if the file or the method does not exist.
func readMethod(project fs.FS, file, method string) (firstLineNumber int, body string) {
	text, err := fs.ReadFile(project, file)
	if err != nil {
		return 0, ""
	}
	// In formatted code, a method's name follows its receiver's ")", and its body ends with an unindented "}".
	before, rest, _ := strings.Cut(string(text), ") "+method+"(")
	body, _, _ = strings.Cut(rest, "\n}")
	return 1 + strings.Count(before, "\n"), body
}
