package main

import (
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// Ctrl-\ sends SIGQUIT. If that ended the process at once, the terminal would no longer echo what the student types.
func TestCtrlBackslashLetsTheCourseCleanUp(t *testing.T) {
	ctx, stop := untilSignal()
	defer stop()
	self, err := os.FindProcess(os.Getpid())
	require.NoError(t, err)
	require.NoError(t, self.Signal(syscall.SIGQUIT))
	<-ctx.Done()
}
