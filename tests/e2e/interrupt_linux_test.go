package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The kernel rarely gives Ctrl-C to another thread than the main one, so this test chooses each thread in turn.
func TestCtrlCStoresNoHalfValueWhicheverThreadReceivesIt(t *testing.T) {
	t.Parallel()
	for try := range 100 {
		interruptThread := func(pid int) error {
			threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
			require.NoError(t, err)
			thread, err := strconv.Atoi(threads[try%len(threads)].Name())
			require.NoError(t, err)
			return syscall.Tgkill(pid, thread, syscall.SIGINT)
		}

		stderr, err := interruptHalfValue(t, interruptThread)

		require.EqualError(t, err, "signal: interrupt")
		require.Equal(t, "dbdb: cannot read the value: interrupted\n", stderr)
	}
}

// Before it exits, a command signals each of its own threads, if the user's quota allows that.
func TestCommandEndsWithoutAQuotaOfQueuedSignals(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	err := exec.CommandContext(ctx, "bash", "-c", `ulimit -i 0; exec "$0" version`, binary).Run()

	require.NoError(t, err)
}
