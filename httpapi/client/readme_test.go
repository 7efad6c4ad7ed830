package client_test

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file checks that the Go code in the documents matches the examples, which go test compiles and runs.

const copyTheExample = "Copy the code and its output from httpapi/client/example*_test.go to the page again."

var goBlock = regexp.MustCompile("(?s)```go\n(.*?)```")

func TestLintREADMEBeginsWithTheExampleAsAProgram(t *testing.T) {
	testkit.Lint(t, copyTheExample)
	asProgram := strings.NewReplacer(
		"package client_test", "package main",
		"Example()", "main()",
		"\t// Output: hello\n", "",
	)
	want := asProgram.Replace(readFiles(t, "example_test.go"))

	first := goBlock.FindStringSubmatch(readFiles(t, "README.md"))

	assert.Equal(t, want, first[1])
}

func TestLintREADMEShowsTheOtherExamples(t *testing.T) {
	testkit.Lint(t, copyTheExample)
	programs := goBlock.FindAllStringSubmatch(readFiles(t, "README.md"), -1)
	require.Len(t, programs, 5, "want the first program, and the examples of Update, Watch, Lock and Register")

	for _, program := range programs[1:] {
		assert.Contains(t, readFiles(t, "example*_test.go"), program[1])
	}
}

// TestHistoricClientWorksInOtherModules in tests/e2e runs the first program, and compares its output.
func TestLintREADMEShowsTheOutputsOfTheExamples(t *testing.T) {
	testkit.Lint(t, copyTheExample)
	var verified []string
	outputComment := regexp.MustCompile(`(?s)// Output:\s(.*?)\n}`)
	for _, comment := range outputComment.FindAllStringSubmatch(readFiles(t, "example*_test.go"), -1) {
		verified = append(verified, strings.ReplaceAll(comment[1], "\t// ", ""))
	}

	shown := regexp.MustCompile("(?s)```text\n(.*?)\n```").FindAllStringSubmatch(readFiles(t, "README.md"), -1)

	require.NotEmpty(t, shown)
	for _, output := range shown {
		assert.Contains(t, verified, output[1])
	}
}

func TestLintRecipesShowTheElectionExample(t *testing.T) {
	testkit.Lint(t, copyTheExample)
	recipes := readFiles(t, "../../cmd/dbdb/docs/recipes.md")

	program := goBlock.FindStringSubmatch(recipes)

	require.NotNil(t, program)
	assert.Contains(t, readFiles(t, "example_election_test.go"), program[1])
}

// readFiles returns the concatenated contents of the files that match a pattern.
func readFiles(t *testing.T, pattern string) (all string) {
	paths, _ := filepath.Glob(pattern)
	for _, path := range paths {
		text := testkit.ReadFile(t, path)
		all += text
	}
	return all
}
