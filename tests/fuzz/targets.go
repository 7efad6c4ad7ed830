package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/doc"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// This file finds the fuzz targets by reading the source. go test -list would first build the tests of every package,
// and most packages have no target.

// target is a function whose name begins with Fuzz.
type target struct {
	name     string
	dir      string // the package, as a path that go test accepts, such as ./rpc
	sentence string // the first sentence of the function's comment
}

// The targets in these packages run Raft. They come first, so that an interrupted run has tested more than decoders.
const (
	clustersDir = "./tests/sim/play"
	replicaDir  = "./raft/replica"
)

// findTargets returns the targets of the packages, in the order in which they should run. There is at least one.
func findTargets(packages []string) ([]target, error) {
	files, err := listTestFiles(packages)
	if err != nil {
		return nil, err
	}
	var targets []target
	for _, file := range files {
		found, err := targetsIn(file)
		if err != nil {
			return nil, err
		}
		targets = append(targets, found...)
	}
	if len(targets) == 0 {
		return nil, fmt.Errorf("there is no fuzz target in %s", strings.Join(packages, " "))
	}
	rank := map[string]int{clustersDir: -2, replicaDir: -1}
	slices.SortStableFunc(targets, func(a, b target) int { return cmp.Compare(rank[a.dir], rank[b.dir]) })
	return targets, nil
}

// listTestFiles returns the paths of the packages' test files, relative to the working directory.
func listTestFiles(packages []string) (files []string, err error) {
	const format = `{{range .TestGoFiles}}{{println (print $.Dir "/" .)}}{{end}}` +
		`{{range .XTestGoFiles}}{{println (print $.Dir "/" .)}}{{end}}`
	list := exec.Command("go", append([]string{"list", "-buildvcs=false", "-f", format}, packages...)...)
	list.Stderr = os.Stderr
	output, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("cannot list the packages %s: %w", strings.Join(packages, " "), err)
	}
	workingDir, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(output)) {
		file, err := filepath.Rel(workingDir, strings.TrimSuffix(line, "\n"))
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	return files, nil
}

// targetsIn returns the targets of one file.
func targetsIn(file string) (targets []target, err error) {
	source, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	for _, declaration := range source.Decls {
		f, isFunction := declaration.(*ast.FuncDecl)
		if !isFunction || f.Recv != nil || !strings.HasPrefix(f.Name.Name, "Fuzz") {
			continue
		}
		name := f.Name.Name
		sentence := new(doc.Package).Synopsis(f.Doc.Text())
		if !strings.HasPrefix(sentence, name+" ") {
			sentence = name + noSentence
		}
		targets = append(targets, target{name: name, dir: "./" + filepath.Dir(file), sentence: sentence})
	}
	return targets, nil
}

// noSentence follows the name of a target that does not describe itself.
const noSentence = " has no comment that begins with its name, and says what it checks."
