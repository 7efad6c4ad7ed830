package main

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"testing"

	"dbdb/tests/mutants/mutant"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// An edit can still match although its replacement no longer compiles, for example after a variable was
// renamed. Type-checking the mutated package finds that much sooner than building its tests would.
func TestMutantsTypeCheck(t *testing.T) {
	if testing.Short() {
		t.Skip("type-checks a package for each mutant")
	}
	inRoot(t)
	mutants, err := mutant.Load(mutant.Catalog, nil)
	require.NoError(t, err)
	packages := listShippedPackages(t)
	positions := token.NewFileSet()
	openExport := func(importPath string) (io.ReadCloser, error) { return os.Open(packages[importPath].Export) }
	config := types.Config{Importer: importer.ForCompiler(positions, "gc", openExport)}
	for _, m := range mutants {
		t.Run(m.Name, func(t *testing.T) {
			for _, dir := range m.Packages() {
				importPath := path.Join("dbdb", dir)
				require.Contains(t, packages, importPath)
				var files []*ast.File
				for _, name := range packages[importPath].GoFiles {
					_, mutated, err := m.Apply(path.Join(dir, name))
					require.NoError(t, err)
					file, err := parser.ParseFile(positions, name, mutated, parser.SkipObjectResolution)
					require.NoError(t, err)
					files = append(files, file)
				}
				_, err := config.Check(importPath, positions, files, nil)
				assert.NoError(t, err)
			}
		})
	}
}

// listedPackage is a package as go list describes it.
type listedPackage struct {
	ImportPath string
	GoFiles    []string
	Export     string // The compiler wrote the package's exported names to this file.
}

// listShippedPackages compiles the packages of the dbdb binary, and returns them by import path.
func listShippedPackages(t *testing.T) map[string]listedPackage {
	t.Helper()
	overlay, err := mutant.Mutant{}.Overlay() // Without edits, an overlay only hides a student's solutions.
	require.NoError(t, err)
	list := exec.Command("go", "list", "-deps", "-export", "-json=ImportPath,GoFiles,Export",
		"-overlay", filepath.Join(overlay, "overlay.json"), "./cmd/dbdb")
	list.Stderr = t.Output()
	out, err := list.Output()
	require.NoError(t, err)
	packages := map[string]listedPackage{}
	decoder := json.NewDecoder(bytes.NewReader(out))
	for decoder.More() {
		var p listedPackage
		require.NoError(t, decoder.Decode(&p))
		packages[p.ImportPath] = p
	}
	return packages
}
