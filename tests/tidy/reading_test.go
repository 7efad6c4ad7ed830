package tidy

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/tests/testkit"
)

// This file checks the reading order of package raft against the code.

// readingOrder returns the paths of the files that raft/README.md lists.
func readingOrder(t *testing.T) (paths []string) {
	for _, name := range matches(`(?m)^\d+\. \[(\w+\.go)\]`, testkit.ReadFile(t, "raft/README.md")) {
		paths = append(paths, filepath.Join("raft", name))
	}
	require.NotEmpty(t, paths)
	return paths
}

// callsIn maps each function that the files declare to the names of the methods that it calls.
func callsIn(t *testing.T, paths []string) map[string][]string {
	calls := map[string][]string{}
	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		require.NoError(t, err)
		var caller string
		for node := range ast.Preorder(file) {
			switch n := node.(type) {
			case *ast.FuncDecl:
				caller = n.Name.Name
				calls[caller] = nil
			case *ast.CallExpr:
				if method, isMethod := n.Fun.(*ast.SelectorExpr); isMethod {
					calls[caller] = append(calls[caller], method.Sel.Name)
				}
			}
		}
	}
	return calls
}

func TestLintListedCallsHappenWithinTheReadingOrder(t *testing.T) {
	lintRoot(t, "Update the calls of an election and of a write in raft/README.md.")
	if _, err := os.Stat("raft/exercises.go"); err == nil {
		t.Skip("the course has replaced some of the listed functions")
	}
	calls := callsIn(t, readingOrder(t))

	chains := matches("(?m)^\\d+\\. [^`]+`(.+ → .+)`", testkit.ReadFile(t, "raft/README.md"))

	require.NotEmpty(t, chains)
	for _, chain := range chains {
		names := strings.Split(chain, "` → `")
		for k, callee := range names[1:] {
			caller := names[k]
			assert.Contains(t, calls[caller], callee, "%s does not call %s", caller, callee)
			_, isDeclared := calls[callee]
			assert.True(t, isDeclared, "no file of the reading order declares %s", callee)
		}
	}
}
