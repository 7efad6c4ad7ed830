package e2e

import (
	"fmt"
	"os"
	"strconv"
	"syscall"
	"testing"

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
