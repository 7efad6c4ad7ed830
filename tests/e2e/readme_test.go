package e2e

import (
	"flag"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	freshClusters = flag.Int("fresh", 3, "README walkthrough: fresh clusters; one with -short")
	moreRounds    = flag.Int("rounds", 20, "README walkthrough: further rounds on the last cluster; one with -short")
)

// command is a line of the README that starts with "$ ", and the output under it.
type command struct{ line, want string }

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

// The README's terminals and curls as they are written, without a pause. Only the ports
// differ, and every other round swaps the nodes.
func TestReadmeWalkthrough(t *testing.T) {
	terminals, curls := walkthrough(t)
	clusters, extraRounds := *freshClusters, *moreRounds
	if testing.Short() {
		clusters, extraRounds = 1, 1
	}
	for fresh := range clusters {
		dir, free := t.TempDir(), freePorts(4)
		ports := map[string]int{"8221": free[0], "2221": free[1], "8222": free[2], "2222": free[3]}
		var servers []*server
		for k, terminal := range terminals {
			s := newServer(t, k+1, dir, free[2*k], free[2*k+1])
			s.args = strings.Fields(withPorts(strings.TrimPrefix(terminal.line, "./bin/dbdb "), ports))
			s.start()
			servers = append(servers, s)
		}
		rounds := 1
		if fresh == clusters-1 {
			rounds += extraRounds
		}
		for range rounds {
			runCurls(t, curls, ports)
			ports["8221"], ports["8222"] = ports["8222"], ports["8221"]
		}
		for _, s := range servers {
			s.stop()
		}
	}
}

// shellExamples returns the commands that follow a prompt in one section of a page.
func shellExamples(t *testing.T, path, heading string) (all []command) {
	section := excerpt(t, path, "\n## "+heading+"\n", "\n## ")
	for _, m := range regexp.MustCompile("(?m)^\\$ (.*)\n((?:[^$`\n].*\n)*)").FindAllStringSubmatch(section, -1) {
		all = append(all, command{m[1], m[2]})
	}
	require.NotEmpty(t, all)
	return all
}

// excerpt returns the text of a file after begin, up to end or the end of the file.
func excerpt(t *testing.T, path, begin, end string) string {
	_, rest, found := strings.Cut(readFile(t, path), begin)
	require.True(t, found, "%s lacks %q", path, begin)
	text, _, _ := strings.Cut(rest, end)
	return text
}

func readFile(t testing.TB, path string) string {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}
