package e2e

import (
	"flag"
	"os"
	"os/exec"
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
	text, err := os.ReadFile("../../README.md")
	require.NoError(t, err)
	_, rest, found := strings.Cut(string(text), "\n## Start two nodes by hand\n")
	require.True(t, found)
	rest, _, _ = strings.Cut(rest, "\n## ")
	for _, c := range regexp.MustCompile("(?m)^\\$ (.*)\n((?:[^$`\n].*\n)*)").FindAllStringSubmatch(rest, -1) {
		if strings.HasPrefix(c[1], "curl ") {
			curls = append(curls, command{c[1], c[2]})
		} else if strings.HasPrefix(c[1], "./bin/dbdb ") {
			servers = append(servers, command{c[1], c[2]})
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
			out, err := exec.Command("bash", "-c", line).CombinedOutput()
			require.NoError(t, err, "%s: %s", line, out)
			output = string(out)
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
