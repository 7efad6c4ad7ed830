package tidy

import (
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/tests/testkit"
)

func TestLintTroubleshootingQuotesExistingMessages(t *testing.T) {
	lintRoot(t, "Quote the current message in cmd/dbdb/docs/troubleshooting.md.")
	source := shippedCode(t)
	exampleValue := regexp.MustCompile(`\S*[\d…]\S*`)
	quotations := regexp.MustCompile("(?m)^> .+").FindAllString(testkit.ReadFile(t, "cmd/dbdb/docs/troubleshooting.md"), -1)
	require.NotEmpty(t, quotations)
	for _, message := range codeInText.FindAllString(strings.Join(quotations, "\n"), -1) {
		for _, fragment := range exampleValue.Split(strings.Trim(message, "`"), -1) {
			assert.True(t, strings.Contains(source, fragment), "%s: %q is not in the code", message, fragment)
		}
	}
}

func TestLintMessagesCiteExistingSections(t *testing.T) {
	lintRoot(t, "Give the message the section's current heading.")
	source := shippedCode(t)
	citations := regexp.MustCompile(`"([^"\n]+)" in the\s+manual's (\w+\.md)`).FindAllStringSubmatch(source, -1)
	require.NotEmpty(t, citations)
	for _, citation := range citations {
		heading, page := citation[1], citation[2]
		assert.Contains(t, matches(headings.String(), testkit.ReadFile(t, "cmd/dbdb/docs/"+page)), heading, page)
	}
	assert.Empty(t, matches(`("[^"\n]+" in "dbdb help \w+")`, source), "a help text has no sections")
}

// testkit.Phrase explains why a check declares the phrases that it looks for.
func TestLintChecksLookForExistingMessages(t *testing.T) {
	lintRoot(t, "Give that call of Phrase the current file and wording of its message.")
	call := regexp.MustCompile(`testkit\.Phrase\((?:"([^"]+)", "([^"]+)"\))?`)
	calls := 0
	for _, path := range ourFiles(t, ".go") {
		for _, match := range call.FindAllStringSubmatch(testkit.ReadFile(t, path), -1) {
			calls++
			file, phrase := match[1], match[2]
			require.NotEmpty(t, file, "%s must call Phrase with two string literals, on one line", path)
			assert.True(t, hasMessage(t, file, phrase), "%s looks for %q, but no string in %s has that phrase", path, phrase, file)
		}
	}
	assert.NotZero(t, calls)
}

// hasMessage reports whether a string literal in a Go file contains the phrase. Comments do not count, because they
// often keep a message's old wording. In any other file, the phrase may stand anywhere.
func hasMessage(t *testing.T, path, phrase string) bool {
	if !strings.HasSuffix(path, ".go") {
		return strings.Contains(testkit.ReadFile(t, path), phrase)
	}
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
	require.NoError(t, err)
	for node := range ast.Preorder(file) {
		literal, isLiteral := node.(*ast.BasicLit)
		if isLiteral && strings.Contains(literal.Value, phrase) {
			return true
		}
	}
	return false
}
