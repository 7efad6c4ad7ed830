package supervisor

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"
)

// watchdogScript kills the targets on the last line of its input. A line starts with its expiry time, because PIDs
// are reused.
const watchdogScript = `trap '' HUP INT QUIT TERM USR1 USR2; while read -r line; do set -- $line; done
[ "$(date +%s)" -le "$1" ] && shift && kill -s KILL -- "$@"`

// watchdog kills the command's processes when the guard dies. It is a shell, so killing every dbdb by name misses it.
//
// Without a watchdog, only dieWithParent is left. Linux then kills the command, unless it has changed its user,
// but not its descendants. macOS kills nothing.
type watchdog struct {
	pid   int // 0 if it is not running, as on a system without a shell
	input *os.File
}

// startWatchdog lets the watchdog keep conn open, so that the holder waits for it before releasing the lock.
func startWatchdog(conn *os.File) watchdog {
	r, w, err := os.Pipe()
	if err != nil {
		return watchdog{}
	}
	defer r.Close()
	files := []uintptr{r.Fd(), conn.Fd(), r.Fd()} // a read-only stderr discards errors about exited processes
	attr := &syscall.ProcAttr{Files: files, Sys: &syscall.SysProcAttr{Setpgid: true}}
	pid, _ := syscall.ForkExec("/bin/sh", []string{"sh", "-c", watchdogScript}, attr)
	return watchdog{pid, w}
}

func (w *watchdog) watch(targets []int) {
	_ = w.input.SetWriteDeadline(time.Now().Add(tick))
	fmt.Fprintln(w.input, time.Now().Add(10*maxScanInterval).Unix(), strings.Trim(fmt.Sprint(targets), "[]"))
}

func (w *watchdog) stop() {
	if w.pid != 0 {
		_ = syscall.Kill(w.pid, syscall.SIGKILL)
		_, _ = syscall.Wait4(w.pid, nil, 0, nil)
	}
}
