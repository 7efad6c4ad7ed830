package supervisor

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"
)

// watchdogScript reads lines until its input closes, which happens when the guard dies. It then kills the
// targets on the last line. Each line starts with an expiry time, after which it is ignored, because its PIDs
// may have been reused.
const watchdogScript = `trap '' HUP INT QUIT TERM USR1 USR2; while read -r line; do set -- $line; done
[ "$(date +%s)" -le "$1" ] && shift && kill -s KILL -- "$@"`

// watchdog kills the command's processes when their supervising process, the guard, dies. The watchdog is a
// shell, so it survives "killall dbdb".
//
// If the guard dies without a watchdog, Linux kills only the command itself, and only if the command has not
// changed its user; see dieWithParent. macOS kills nothing.
type watchdog struct {
	pid   int // 0 if it is not running, as on a system without a shell
	input *os.File
}

// startWatchdog starts the shell. The shell inherits conn, the socket to the lock's holder. The holder reads
// that socket until it closes, and so keeps the lock until the watchdog has finished.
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

// watch replaces the list of processes and process groups that the watchdog would kill.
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
