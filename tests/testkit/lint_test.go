package testkit

import (
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestPrintsAreFoundButNotCommentsOrLoggers(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.Mkdir("raft", 0o700))
	WriteFile(t, "raft/example_test.go", `fmt.Println("an example")`)
	WriteFile(t, "raft/rules.go", `// fmt.Println("a comment")
		fmt.Println("votes")
		stdlog.Printf("term %d", term)
		println(term)
		fmt.Fprintln(os.Stderr, "votes")
		defer fmt.Println("has voted")
		os.Stdout.WriteString("votes")
		logger.Printf("a panic")
		fmt.Fprintln(w, "a response")`)

	places := findPrints(".")

	want := []string{"raft/rules.go:2", "raft/rules.go:3", "raft/rules.go:4", "raft/rules.go:5", "raft/rules.go:6", "raft/rules.go:7"}
	assert.Equal(t, want, places)
}

// A shipped print would make LintDerived give the wrong remedy.
func TestLintShippedCodeHasNoPrint(t *testing.T) {
	Lint(t, "Remove these prints before you commit.")
	assert.Empty(t, findPrints("../.."))
}
