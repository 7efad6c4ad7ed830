package tidy

import (
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"dbdb/tests/mutants/mutant"
)

// mustListFiles has the packages whose documents must list their files.
var mustListFiles = []string{
	"raft/node", "raft/replica", "kvstore", "kvstore/cluster", "httpapi", "httpapi/fastpath",
	"tests/study/learn", "tests/study/playground",
}

// A package document that names this many files of its package is a list, and must be complete.
const shortestFileList = 3

// A list need not name the file that holds it. A file of another package is named by its path.
func TestPackageDocumentsListTheirFiles(t *testing.T) {
	enterRoot(t)
	for _, dir := range packageDirs(t) {
		var document string
		var files []string
		fset := token.NewFileSet()
		for _, f := range source(t, fset, dir) {
			if f.Doc != nil {
				assert.Empty(t, document, "two files of %s have a comment directly above their package clause", dir)
				document = f.Doc.Text()
			} else {
				files = append(files, filepath.Base(fset.File(f.Pos()).Name()))
			}
		}
		named := matches(`([\w./-]*\w\.go)\b`, document)
		for _, name := range named {
			assert.True(t, name == mutant.StudentFile || fileExists(dir, name), "the document of %s names %s, which does not exist", dir, name)
		}
		omitted := slices.DeleteFunc(slices.Clone(files), func(file string) bool { return slices.Contains(named, file) })
		if len(files)-len(omitted) >= shortestFileList || slices.Contains(mustListFiles, dir) {
			assert.Empty(t, omitted, "the package comment of %s (usually in doc.go) omits these files", dir)
		}
	}
}

// fileExists looks for a file relative to dir. If the name is a path, it may also be relative to the root.
func fileExists(dir, name string) bool {
	if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
		return true
	}
	_, err := os.Stat(name)
	return err == nil && strings.Contains(name, "/")
}
