package e2e

import (
	"os"
	"regexp"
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

// manualSection returns the text between a heading of a page in cmd/dbdb/docs and the next heading.
func manualSection(t *testing.T, page, heading string) string {
	return excerpt(t, "../../cmd/dbdb/docs/"+page, "# "+heading+"\n", "\n#")
}

func find(t *testing.T, pattern, text string) (found []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		found = append(found, strings.Fields(m[1])...)
	}
	require.NotEmpty(t, found)
	return found
}

// command is a line of the README that starts with "$ ", and the output under it.
type command struct{ line, want string }

// shellExamples returns the commands that follow a prompt in one section of a page.
func shellExamples(t *testing.T, path, heading string) (all []command) {
	section := excerpt(t, path, "\n## "+heading+"\n", "\n## ")
	for _, m := range regexp.MustCompile("(?m)^\\$ (.*)\n((?:[^$`\n].*\n)*)").FindAllStringSubmatch(section, -1) {
		all = append(all, command{m[1], m[2]})
	}
	require.NotEmpty(t, all)
	return all
}

// walkthrough reads the README's example of a cluster of two.
func walkthrough(t *testing.T) (servers, curls []command) {
	t.Helper()
	examples := shellExamples(t, "../../README.md", "Start two nodes by hand")
	for _, c := range examples {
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
