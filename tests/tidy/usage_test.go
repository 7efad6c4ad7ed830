package tidy

import (
	"go/doc/comment"
	"go/token"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/tests/testkit"
)

// This file checks the code in package comments. go doc prints no examples, so these comments quote them.
// No compiler reads a comment, but go test compiles and runs the examples.

// quotedExamples has the packages whose comments show code, and the files that each comment may quote.
var quotedExamples = map[string]string{
	"httpapi":        "httpapi/example*_test.go",
	"httpapi/client": "httpapi/client/example*_test.go",
	"kvstore":        "kvstore/example*_test.go",
	"raft":           "raft/example*_test.go",
	"raft/node":      "raft/node/example*_test.go",
	"raft/wal":       "raft/node/example*_test.go",
	"rpc":            "raft/node/example*_test.go",
}

// headingsOfDrawings names the sections whose indented blocks are not Go code.
var headingsOfDrawings = []string{"Layout on disk"}

func TestLintCodeInPackageCommentsComesFromExamples(t *testing.T) {
	lintRoot(t, "Copy the code in the package's comment from its example again.")
	for dir, pattern := range quotedExamples {
		var examples []string
		for _, path := range glob(t, pattern) {
			examples = append(examples, testkit.ReadFile(t, path))
		}
		for _, code := range codeBlocks(packageComment(t, dir)) {
			found := slices.ContainsFunc(examples, func(example string) bool { return isExcerpt(code, example) })
			assert.True(t, found, "the package comment of %s has this code, which is in no file %s:\n%s", dir, pattern, code)
		}
	}
}

func TestAnExcerptHasWholeLinesInOrder(t *testing.T) {
	const file = "func f() {\n\ta()\n\tb()\n\n\tc()\n}\n"

	assert.True(t, isExcerpt("a()\nb()\n", file), "other indentation")
	assert.True(t, isExcerpt("a()\n...\nc()\n", file), "a marked omission")
	assert.False(t, isExcerpt("a()\nc()\n", file), "an unmarked omission")
	assert.False(t, isExcerpt("c()\n...\na()\n", file), "another order")
	assert.False(t, isExcerpt("f() {\n", file), "a part of a line")
}

// packageComment returns the paragraphs, headings, lists and indented blocks of a package's comment.
func packageComment(t *testing.T, dir string) []comment.Block {
	t.Helper()
	for _, f := range source(t, token.NewFileSet(), dir) {
		if f.Doc != nil {
			return new(comment.Parser).Parse(f.Doc.Text()).Content
		}
	}
	require.FailNow(t, dir+" has no package comment")
	return nil
}

// codeBlocks returns the text of each indented block that is not a drawing.
func codeBlocks(blocks []comment.Block) (code []string) {
	inDrawings := false
	for _, block := range blocks {
		switch block := block.(type) {
		case *comment.Heading:
			title, _ := block.Text[0].(comment.Plain)
			inDrawings = slices.Contains(headingsOfDrawings, string(title))
		case *comment.Code:
			if !inDrawings {
				code = append(code, block.Text)
			}
		}
	}
	return code
}

// isExcerpt reports whether code consists of consecutive lines of a file. Indentation and blank lines do not
// matter, and a line of three dots stands for omitted lines.
func isExcerpt(code, file string) bool {
	rest := trimLines(file)
	for part := range strings.SplitSeq(trimLines(code), "\n...\n") {
		_, after, found := strings.Cut(rest, trimLines(part))
		if !found {
			return false
		}
		rest = "\n" + after
	}
	return true
}

// trimLines removes indentation and blank lines. The result begins and ends with a newline, so that a search
// for it matches only whole lines.
func trimLines(text string) string {
	var trimmed strings.Builder
	trimmed.WriteString("\n")
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" {
			trimmed.WriteString(line + "\n")
		}
	}
	return trimmed.String()
}
