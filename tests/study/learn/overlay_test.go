package main

import (
	"go/ast"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The overlay turns methods into functions, which share one name space.
func TestHelpersOfTwoTypesMayShareAName(t *testing.T) {
	const file = "raft/replica/exercises.go"
	w := shippedWorkbook(t)
	w.own[file] = parse(file, `package replica
func (w *waiters) applied(e raft.Entry, value []byte) { w.finish() }
func (w *waiters) finish() {}
func (p *Replica) finish() {}
func (p *Replica) applied() {}
`)
	o, err := newOverlay(w, nil)
	require.NoError(t, err)
	declared := map[string]bool{}
	for _, path := range []string{file, "raft/replica" + dispatchFile} {
		s := parse(path, o[path])
		require.NoError(t, s.err)
		for _, name := range packageLevelNames(s) {
			assert.False(t, declared[name], "%s is declared twice", name)
			declared[name] = name != "_" && name != "init"
		}
	}
	assert.True(t, declared[yoursPrefix+"applied"])
}

func packageLevelNames(s *source) (names []string) {
	ast.Inspect(s.tree, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			if n.Recv == nil {
				names = append(names, n.Name.Name)
			}
			return false
		case *ast.ValueSpec:
			names = append(names, n.Names[0].Name)
		}
		return true
	})
	return names
}
