package main

import (
	"context"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/creack/pty"
	"github.com/stretchr/testify/require"
	"golang.org/x/term"
)

// Ctrl-\ sends SIGQUIT. If that ended the process at once, the terminal would no longer echo what the student types.
func TestCtrlBackslashLetsTheCourseCleanUp(t *testing.T) {
	ctx, stop := untilSignal()
	defer stop()
	require.NoError(t, syscall.Kill(os.Getpid(), syscall.SIGQUIT))
	<-ctx.Done()
}

func TestCtrlCNamesTheWayBackToTheShippedCode(t *testing.T) {
	keyboard, terminal, err := pty.Open()
	require.NoError(t, err)
	defer terminal.Close()
	defer keyboard.Close()
	s := newBeginner(t)
	var out strings.Builder
	ctx, pressCtrlC := context.WithCancel(t.Context())
	s.ctx, s.out = ctx, &out

	pressCtrlC()
	s.interact(terminal)

	require.Contains(t, out.String(), "make learn RESTORE=1 restores the shipped code")
}

// A student with one terminal may press Ctrl-Z, edit the exercise, and return with fg.
func TestKeysNeedNoEnterAfterCtrlZ(t *testing.T) {
	keyboard, terminal, err := pty.Open()
	require.NoError(t, err)
	defer terminal.Close()
	defer keyboard.Close()
	fd := int(terminal.Fd())
	shellMode, err := term.GetState(fd)
	require.NoError(t, err)
	hasLeftShellMode := func() bool {
		mode, err := term.GetState(fd)
		return err == nil && *mode != *shellMode
	}

	s := newBeginner(t)
	ended := make(chan struct{})
	go func() {
		s.interact(terminal)
		close(ended)
	}()
	require.Eventually(t, hasLeftShellMode, time.Minute, time.Millisecond)

	// This is what the shell does for Ctrl-Z and fg.
	require.NoError(t, term.Restore(fd, shellMode))
	require.NoError(t, syscall.Kill(os.Getpid(), syscall.SIGCONT))
	require.Eventually(t, hasLeftShellMode, time.Minute, time.Millisecond)

	_, err = keyboard.Write([]byte{keyQuit})
	require.NoError(t, err)
	<-ended
}
