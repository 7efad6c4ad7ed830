//go:build unix

package main

import (
	"os/exec"
	"runtime"
	"syscall"
)

// browserCommand returns the command that opens url in the default browser. The command may itself become the browser,
// with the user's other tabs. So it gets a session of its own, which the terminal's Ctrl-C does not reach.
func browserCommand(url string) *exec.Cmd {
	opener := "xdg-open"
	if runtime.GOOS == "darwin" {
		opener = "open"
	}
	cmd := exec.Command(opener, url)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	return cmd
}
