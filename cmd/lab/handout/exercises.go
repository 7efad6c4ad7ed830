package main

import (
	"fmt"
	"go/ast"
	"go/format"
	"go/parser"
	"go/token"
	"slices"
	"strings"
)

// exercises has the student's files, with the functions that the other files call, and the part that first needs each.
var exercises = map[string]map[string]int{
	"raft.go":     {"newRaft": 1, "tick": 1, "RequestVote": 1, "AppendEntries": 1, "cluster": 2, "Propose": 2},
	"disk.go":     {"write": 3},
	"snapshot.go": {"InstallSnapshot": 4},
	"members.go":  {"AddServer": 4, "hasJoined": 4},
}

// withoutSolutions empties the functions that have a part. It deletes all other functions, so that the design is
// the student's own.
func withoutSolutions(text string, parts map[string]int) ([]byte, error) {
	file, err := parser.ParseFile(token.NewFileSet(), "", text, parser.ParseComments)
	if err != nil {
		return nil, err
	}
	// The edits go backward through the text, so that each leaves the earlier positions valid.
	replace := func(from, to token.Pos, replacement string) {
		text = text[:from-file.FileStart] + replacement + text[to-file.FileStart:]
	}
	for _, declaration := range slices.Backward(file.Decls) {
		function, isFunction := declaration.(*ast.FuncDecl)
		if !isFunction {
			continue
		}
		name := function.Name.Name
		switch {
		case parts[name] != 0:
			body := fmt.Sprintf("{\npanic(\"%s is not written yet: see part %d in README.md\")\n}", name, parts[name])
			replace(function.Body.Pos(), function.End(), body)
		case function.Doc != nil:
			replace(function.Doc.Pos(), function.End(), "")
		default:
			replace(function.Pos(), function.End(), "")
		}
		function.Body = nil
	}
	for _, spec := range file.Imports {
		if !isUsed(file, spec) {
			text = strings.NewReplacer("\t"+spec.Path.Value+"\n", "", "import "+spec.Path.Value+"\n", "").Replace(text)
		}
	}
	return format.Source([]byte(strings.Replace(text, "import (\n)\n", "", 1)))
}

func isUsed(file *ast.File, spec *ast.ImportSpec) bool {
	for node := range ast.Preorder(file) {
		selector, isSelector := node.(*ast.SelectorExpr)
		if isSelector && fmt.Sprintf(`"%v"`, selector.X) == spec.Path.Value {
			return true
		}
	}
	return false
}
