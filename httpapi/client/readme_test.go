package client_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestREADMEShowsTheExamplesInAtMost50Lines(t *testing.T) {
	programs := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(readFiles(t, "README.md"), -1)
	require.Len(t, programs, 5)
	lines := 0
	for _, program := range programs {
		assert.Contains(t, readFiles(t, "example*_test.go"), program[1])
		lines += strings.Count(program[1], "\n")
	}
	assert.LessOrEqual(t, lines, 50)
	t.Log(lines, "lines")
}

func TestRecipesShowTheElectionExample(t *testing.T) {
	recipes := readFiles(t, "../../cmd/dbdb/docs/recipes.md")
	program := regexp.MustCompile("(?s)```go\n(.*?)```").FindStringSubmatch(recipes)
	require.NotNil(t, program)
	assert.Contains(t, readFiles(t, "example_election_test.go"), program[1])
}

func readFiles(t *testing.T, pattern string) (all string) {
	paths, _ := filepath.Glob(pattern)
	for _, path := range paths {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		all += string(text)
	}
	return all
}
