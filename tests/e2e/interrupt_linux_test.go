package e2e

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// interruptHalfValue starts dbdb set, and writes a part of a value to it. It then sends the signal, ends the input at
// once, and returns the command's error output and how the command has ended.
func interruptHalfValue(t *testing.T, signal syscall.Signal) (string, error) {
	node := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the command has sent a request") }))
	defer node.Close()
	set := exec.Command(binary, "set", "x", "--http", node.Listener.Addr().String())
	var stderr strings.Builder
	set.Stderr = &stderr
	input, err := set.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, set.Start())
	_, err = input.Write(make([]byte, 100<<10)) // This is more than a pipe holds, so it waits until the command reads.
	require.NoError(t, err)
	require.NoError(t, set.Process.Signal(signal))
	require.NoError(t, input.Close())
	err = set.Wait()
	return stderr.String(), err
}

// The signal and the end of the input race, so a single try could miss a fault.
func TestSignalStoresNoHalfValue(t *testing.T) {
	t.Parallel()
	for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM} {
		for range 50 {
			stderr, err := interruptHalfValue(t, signal)

			require.EqualError(t, err, "signal: "+signal.String())
			require.Empty(t, stderr, "the command has handled the signal, and so could have missed it")
		}
	}
}

// A signal that is caught this early may be handled only after the command has read half a value.
func TestSetCatchesNoSignalBeforeItReadsItsValue(t *testing.T) {
	t.Parallel()
	tokenFile := filepath.Join(t.TempDir(), "token")
	require.NoError(t, syscall.Mkfifo(tokenFile, 0o600))
	set := exec.Command(binary, "set", "x", "--token-file", tokenFile, "--http", newSingleNode(t).address())
	require.NoError(t, set.Start())
	token, err := os.OpenFile(tokenFile, os.O_WRONLY, 0) // This waits until the command opens the file.
	require.NoError(t, err)

	require.NoError(t, set.Process.Signal(syscall.SIGTERM))
	require.NoError(t, token.Close())

	require.EqualError(t, set.Wait(), "signal: terminated")
}
