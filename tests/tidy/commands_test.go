package tidy

import (
	"go/ast"
	"go/token"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"dbdb/tests/testkit"
)

// This file checks that our commands work on a user's own machine.

var (
	codeBlock = regexp.MustCompile("(?ms)^ *```(\\w*)\n(.*?)^ *```")
	// commandStart matches a line outside a shell block that a reader would paste.
	commandStart = regexp.MustCompile(`^ *(\$ |(\./bin/)?dbdb |make |go (test|run|build) |curl |dlv )`)
	// notSyntax matches quoted text and the variables that look like a comment or a pattern.
	notSyntax = regexp.MustCompile(`'[^']*'|"(\\.|[^"\\])*"|\$[?#]|\[\[.*\]\]`)
	// At its prompt, zsh has no comments, and rejects a word with a question mark that matches no file.
	breaksInZsh = regexp.MustCompile(`(^|\s)#|\?\S`)
)

// commandsInDocument returns the lines of a page that a reader would paste. A whole script is saved to a file instead.
func commandsInDocument(doc string) (commands []string) {
	for _, block := range codeBlock.FindAllStringSubmatch(doc, -1) {
		language, text := block[1], block[2]
		if strings.HasPrefix(text, "#!") {
			continue
		}
		hasOnlyCommands := language == "bash" && !strings.HasPrefix(text, "$ ")
		for line := range strings.Lines(text) {
			if hasOnlyCommands || commandStart.MatchString(line) {
				commands = append(commands, line)
			}
		}
	}
	for _, code := range matches("`([^`\n]+)`", doc) {
		if commandStart.MatchString(code) {
			commands = append(commands, code)
		}
	}
	return commands
}

// commandsInProgram returns the lines of a file's strings that begin with a command.
func commandsInProgram(f *ast.File) (commands []string) {
	for node := range ast.Preorder(f) {
		literal, ok := node.(*ast.BasicLit)
		if !ok || literal.Kind != token.STRING {
			continue
		}
		text, _ := strconv.Unquote(literal.Value)
		for line := range strings.Lines(text) {
			if commandStart.MatchString(line) {
				commands = append(commands, line)
			}
		}
	}
	return commands
}

// zsh is the default shell of macOS.
func TestLintCommandsCanBePastedIntoZsh(t *testing.T) {
	lintRoot(t, "Quote the word that zsh would expand, or move the comment out of the block.")
	commands := map[string][]string{}
	for path, doc := range documents(t) {
		commands[path] = commandsInDocument(doc)
	}
	for _, dir := range packageDirs(t) {
		for _, f := range source(t, token.NewFileSet(), dir) {
			commands[dir] = append(commands[dir], commandsInProgram(f)...)
		}
	}
	assert.Contains(t, commands["README.md"], "make run\n")
	for place, lines := range commands {
		for _, line := range lines {
			assert.NotRegexp(t, breaksInZsh, notSyntax.ReplaceAllString(line, "x"),
				"%s: move the comment into the prose, or quote the word with the question mark", place)
		}
	}
}

// A plain go build fails in a checkout that another user owns.
func TestLintToolsBuildThroughOneFunction(t *testing.T) {
	lintRoot(t, "Build the program with gotool.Build.")
	plainBuild := regexp.MustCompile(`"go", +"build"`)
	for _, path := range ourFiles(t, ".go") {
		if !strings.HasPrefix(path, "tests/testkit/gotool/") {
			assert.False(t, plainBuild.MatchString(testkit.ReadFile(t, path)), "%s must call gotool.Build", path)
		}
	}
}
