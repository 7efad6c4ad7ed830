package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"dbdb/tests/mutants/mutant"
	"dbdb/tests/play"
	"dbdb/tests/replay"
)

// data is what the page loads, by file name.
var data = map[string]func() (any, error){
	"scripts.json": func() (any, error) { return loadTranscripts() },
	"mutants.json": func() (any, error) { return loadPuzzles() },
	"rules.json":   func() (any, error) { return loadRules() },
}

// script is a file of tests/scripts for the page.
type script struct {
	Chapter string `json:"chapter"`
	Name    string `json:"name"`
	Title   string `json:"title"`
	Script  string `json:"script"`
	Puzzle  int    `json:"puzzle,omitempty"` // the number of the puzzle that lacks its rule, from 1 on
}

// elections are those of the reports and logs that the command line names.
var elections []script

func loadElections(files []string) error {
	if len(files) == 0 {
		return nil
	}
	all, err := replay.Read(files)
	for _, e := range all {
		elections = append(elections, script{Chapter: "elections", Name: fmt.Sprintf("term-%d", e.Term), Title: e.Title, Script: e.Script()})
	}
	return err
}

func loadTranscripts() ([]script, error) {
	scripts, err := loadScripts("tests/scripts/[0-9]*/*.txt")
	if err != nil {
		return nil, err
	}
	puzzles, err := loadPuzzles()
	for k := range scripts {
		_, name, _ := strings.Cut(scripts[k].Name, "-")
		for number, p := range puzzles {
			if name == p.Name || name == p.transcript {
				scripts[k].Puzzle = number + 1
			}
		}
	}
	return append(scripts, elections...), err
}

func loadScripts(pattern string) ([]script, error) {
	paths, err := filepath.Glob(pattern)
	if err != nil || len(paths) == 0 {
		return nil, fmt.Errorf("there is no %s: run this in the root of the project", pattern)
	}
	scripts := []script{}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		name := strings.TrimSuffix(filepath.Base(path), ".txt")
		_, words, _ := strings.Cut(name, "-")
		_, chapter, _ := strings.Cut(filepath.Base(filepath.Dir(path)), "-")
		title := strings.ToUpper(words[:1]) + strings.ReplaceAll(words[1:], "-", " ")
		scripts = append(scripts, script{Chapter: chapter, Name: name, Title: title, Script: play.Narrated(string(text))})
	}
	return scripts, nil
}

// puzzle is a mutant whose broken rule a person can find by playing.
type puzzle struct {
	Name    string `json:"name"`
	Symptom string `json:"symptom"`
	Rule    string `json:"rule"`
	How     string `json:"how"`
	Seen    string `json:"seen"`
	Diff    string `json:"diff"`
	Script  string `json:"script"` // the shortest known play that breaks a promise

	transcript string // that depends on the rule
}

// loadPuzzles reads the folder puzzles: a play for each chosen mutant, from easy to hard.
func loadPuzzles() ([]puzzle, error) {
	plays, err := loadScripts("tests/playground/puzzles/*.txt")
	if err != nil {
		return nil, err
	}
	puzzles := []puzzle{}
	for _, p := range plays {
		_, name, _ := strings.Cut(p.Name, "-")
		found, err := mutant.Load("tests/mutants", []string{name})
		if err != nil {
			return nil, err
		}
		m := found[0]
		diff, err := m.Diff()
		if err != nil {
			return nil, err
		}
		puzzles = append(puzzles, puzzle{name, m.Symptom(), m.Rule, m.How, m.Seen, diff, p.Script, m.Script})
	}
	return puzzles, nil
}

// rule is a rule of raft/trace.go.
type rule struct {
	Text  string `json:"text"`
	Paper string `json:"paper"` // its section
}

var ruleLine = regexp.MustCompile(`Rule\w+ +Rule += "(.+)" +// (.+?)(?: \((.+)\))?\n`)

func loadRules() (map[string]rule, error) {
	text, err := os.ReadFile("raft/trace.go")
	rules := map[string]rule{}
	for _, m := range ruleLine.FindAllStringSubmatch(string(text), -1) {
		rules[m[1]] = rule{m[2], m[3]}
	}
	return rules, err
}
