package e2e

import (
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file extracts commands from the README and the manual, so that the tests run what a reader would type.

var shellBlock = regexp.MustCompile("(?s)```bash\n(.*?)```")

func readFile(t testing.TB, path string) string {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

// excerpt returns the text of a file after begin, up to end or the end of the file.
func excerpt(t *testing.T, path, begin, end string) string {
	_, rest, found := strings.Cut(readFile(t, path), begin)
	require.True(t, found, "%s lacks %q", path, begin)
	text, _, _ := strings.Cut(rest, end)
	return text
}

// section returns the text between a heading of a page and the next heading.
func section(t *testing.T, path, heading string) string {
	_, rest, found := strings.Cut(readFile(t, path), "# "+heading+"\n")
	require.True(t, found, "%s has no heading %q", path, heading)
	var text strings.Builder
	inBlock := false
	for line := range strings.Lines(rest) {
		if isFence(line) {
			inBlock = !inBlock
		}
		if !inBlock && strings.HasPrefix(line, "#") {
			break
		}
		text.WriteString(line)
	}
	return text.String()
}

func isFence(line string) bool { return strings.HasPrefix(strings.TrimSpace(line), "```") }

func find(t *testing.T, pattern, text string) (found []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		found = append(found, strings.Fields(m[1])...)
	}
	require.NotEmpty(t, found)
	return found
}

// command is what follows a prompt, "$ ", in a page, and the output under it.
type command struct{ line, want string }

// isUnfinished reports whether a shell would read another line.
func (c command) isUnfinished() bool {
	return strings.HasSuffix(c.line, `\`) || strings.Count(c.line, "'")%2 == 1
}

// examples are commands in the order of their page.
type examples []command

// shellExamples returns the commands that follow a prompt in one section of a page.
func shellExamples(t *testing.T, path, heading string) (all examples) {
	indent := ""      // A block in a list is indented.
	var last *command // This is nil outside a block, and before its first prompt.
	for line := range strings.SplitSeq(section(t, path, heading), "\n") {
		text := strings.TrimPrefix(line, indent)
		switch {
		case isFence(line):
			indent, _, _ = strings.Cut(line, "```")
			last = nil
		case last != nil && last.isUnfinished():
			last.line += "\n" + text
		case strings.HasPrefix(text, "$ "):
			all = append(all, command{line: strings.TrimPrefix(text, "$ ")})
			last = &all[len(all)-1]
		case last != nil:
			last.want += text + "\n"
		}
	}
	require.NotEmpty(t, all, "%s has no commands under %q", path, heading)
	return all
}

// upTo returns the commands up to and including the first that has this beginning.
func (e examples) upTo(beginning string) examples {
	for k, c := range e {
		if strings.HasPrefix(c.line, beginning) {
			return e[:k+1]
		}
	}
	panic("no command of the section begins with " + beginning)
}

// after returns the commands that upTo leaves out.
func (e examples) after(beginning string) examples { return e[len(e.upTo(beginning)):] }

// with returns the commands that contain a text.
func (e examples) with(text string) examples {
	selected := slices.DeleteFunc(slices.Clone(e), func(c command) bool { return !strings.Contains(c.line, text) })
	if len(selected) == 0 {
		panic("no command of the section contains " + text)
	}
	return selected
}

// replace adapts the commands and their output, as a reader does whose names differ from those of the page.
func (e examples) replace(oldAndNew ...string) (adapted examples) {
	replacer := strings.NewReplacer(oldAndNew...)
	for _, c := range e {
		adapted = append(adapted, command{replacer.Replace(c.line), replacer.Replace(c.want)})
	}
	return adapted
}

// walkthrough reads the README's example of a cluster of two.
func walkthrough(t *testing.T) (servers, curls []command) {
	t.Helper()
	for _, c := range shellExamples(t, "../../README.md", "Start two nodes by hand") {
		if strings.HasPrefix(c.line, "curl ") {
			curls = append(curls, c)
		} else if strings.HasPrefix(c.line, "./bin/dbdb ") {
			servers = append(servers, c)
		}
	}
	require.Len(t, servers, 2)
	require.Len(t, curls, 6)
	return servers, curls
}

// runCurls runs the README's curls with other ports, and without the progress meter that curl
// shows when its output is no terminal.
func runCurls(t *testing.T, curls []command, ports map[string]int) {
	t.Helper()
	for _, c := range curls {
		line := strings.Replace(withPorts(c.line, ports), "curl ", "curl -sS ", 1)
		var output string
		repeatAfterTimeout(t, func() string {
			output = shell(t, "bash", "-c", line)
			return output
		})
		assert.Equal(t, c.want, output, line)
	}
}

func withPorts(line string, ports map[string]int) string {
	return regexp.MustCompile(`\b[28]22[123]\b`).ReplaceAllStringFunc(line, func(p string) string { return strconv.Itoa(ports[p]) })
}
