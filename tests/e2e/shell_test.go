package e2e

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"dbdb/tests/testkit"

	"github.com/creack/pty"
	"github.com/stretchr/testify/require"
)

// This file runs other programs, shell scripts and the CLI.

// shell runs a command that must succeed.
func shell(t testing.TB, command ...string) string {
	t.Helper()
	return testkit.Run(t, exec.Command(command[0], command[1:]...))
}

// cli runs a command of a binary against the servers, and returns its exit code and output.
func cli(t *testing.T, binary string, servers []*server, args ...string) (code int, output string) {
	cmd := exec.Command(binary, append([]string{"--http", strings.Join(addresses(servers), ",")}, args...)...)
	out, err := cmd.CombinedOutput()
	require.NotNil(t, cmd.ProcessState, "%v", err)
	return cmd.ProcessState.ExitCode(), string(out)
}

// script runs in a shell where dbdb is the binary and asks a server.
func (s *server) script(text string) *exec.Cmd {
	cmd := exec.Command("bash", "-c", text)
	cmd.Dir = s.dir
	cmd.Env = append(os.Environ(), "PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"), fmt.Sprintf("DBDB_HTTP=localhost:%d", s.httpPort))
	return cmd
}

func (s *server) writeScript(name, text string) {
	require.NoError(s.t, os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o700))
}

// onTerminal runs a line of a server's script on a terminal.
func onTerminal(t *testing.T, s *server, line string) string {
	t.Helper()
	return screenOf(t, s.script(line))
}

// screenOf runs a command on a terminal, and returns what that shows at the end.
func screenOf(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	screen, err := pty.Start(cmd)
	require.NoError(t, err)
	defer screen.Close()
	shown, _ := io.ReadAll(screen) // ends with an error when the last process ends
	_ = cmd.Wait()                 // some examples fail
	text := strings.ReplaceAll(string(shown), "\r\n", "\n")
	return regexp.MustCompile(`(?m)^.*\r`).ReplaceAllString(text, "")
}
