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
	read := func(pattern string) (all string) {
		paths, _ := filepath.Glob(pattern)
		for _, path := range paths {
			text, err := os.ReadFile(path)
			require.NoError(t, err)
			all += string(text)
		}
		return all
	}
	programs := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(read("README.md"), -1)
	require.Len(t, programs, 5)
	lines := 0
	for _, program := range programs {
		assert.Contains(t, read("example*_test.go"), program[1])
		lines += strings.Count(program[1], "\n")
	}
	assert.LessOrEqual(t, lines, 50)
	t.Log(lines, "lines")
}

func TestRecipesShowTheElectionExample(t *testing.T) {
	recipes, err := os.ReadFile("../../cmd/dbdb/docs/recipes.md")
	require.NoError(t, err)
	examples, err := os.ReadFile("example_election_test.go")
	require.NoError(t, err)
	program := regexp.MustCompile("(?s)```go\n(.*?)```").FindSubmatch(recipes)
	require.NotNil(t, program)
	assert.Contains(t, string(examples), string(program[1]))
}
