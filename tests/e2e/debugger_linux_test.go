package e2e

import (
	"debug/elf"
	"debug/gosym"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The test looks up the guide's breakpoint in the binary as a debugger would, so it needs no Delve.
func TestGuidesSubstitutePathLeadsToTheSource(t *testing.T) {
	readSources()
	guide := excerpt(t, "../../raft/README.md", "## Debug a running node\n", "\n## ")
	rule := find(t, `config substitute-path (\S+ \S+)`, guide)
	from, to := rule[0], rule[1]
	breakpoint := find(t, `\(dlv\) break (\S+)`, guide)[0]

	file := sourceFileOf(t, "dbdb/"+breakpoint)

	rest, matches := strings.CutPrefix(file, from+"/")
	require.True(t, matches, "the binary names the file %s", file)
	require.FileExists(t, filepath.Join("../..", to, rest))
}

// sourceFileOf returns the path that the binary records for a function.
func sourceFileOf(t *testing.T, name string) string {
	executable, err := elf.Open(binary)
	require.NoError(t, err)
	defer executable.Close()
	lines, err := executable.Section(".gopclntab").Data()
	require.NoError(t, err)
	table, err := gosym.NewTable(nil, gosym.NewLineTable(lines, executable.Section(".text").Addr))
	require.NoError(t, err)
	function := table.LookupFunc(name)
	require.NotNil(t, function, "the binary has no function %s", name)
	file, _, _ := table.PCToLine(function.Entry)
	return file
}
