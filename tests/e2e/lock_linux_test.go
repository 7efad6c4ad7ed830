package e2e

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const (
	// workVariable names the file in which a command notes that it works, while it has the lock.
	workVariable = "LOCK_TEST_WORK"
	// holderVariable is the number of the contender that runs it.
	holderVariable = "LOCK_TEST_HOLDER"
)

// moment is a line of that file.
type moment struct {
	number int   // $DBDB_LOCK_INDEX
	at     int64 // ns
	group  int   // of the command's processes
	holder int
}

// The test's own binary is the command under the lock.
func init() {
	if path := os.Getenv(workVariable); path != "" {
		work(path)
		os.Exit(0)
	}
}

// work notes every 10 ms that this process works: for a second, or for 30 if prolong says so.
func work(path string) {
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		panic(err)
	}
	for k := range 3000 {
		if _, err := os.Stat(path + os.Getenv("DBDB_LOCK_INDEX")); err != nil && k >= 100 {
			return
		}
		fmt.Fprintln(f, os.Getenv("DBDB_LOCK_INDEX"), time.Now().UnixNano(), syscall.Getpgrp(), os.Getenv(holderVariable))
		time.Sleep(10 * time.Millisecond)
	}
}

// prolong lets a command outlast its lock. One that ends by itself would not show that dbdb lock ends it.
func prolong(t *testing.T, path string, m moment) {
	testkit.WriteFile(t, fmt.Sprint(path, m.number), "")
}

func moments(t *testing.T, path string) (all []moment) {
	text := testkit.ReadFile(t, path)
	for line := range strings.Lines(text) {
		var m moment
		_, err := fmt.Sscan(line, &m.number, &m.at, &m.group, &m.holder)
		require.NoError(t, err)
		all = append(all, m)
	}
	return all
}

// contender wants the lock again and again. Its line to the nodes can be cut.
type contender struct {
	line sync.RWMutex // locked while it is cut
	port string
	pid  atomic.Int64 // of dbdb lock
}

// connect takes connections to a port, and passes them on to nodes in turn.
func (c *contender) connect(t *testing.T, nodes []*server) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	c.port = l.Addr().String()
	pass := func(to, from net.Conn) {
		defer to.Close()
		buf := make([]byte, 32<<10)
		for {
			n, err := from.Read(buf)
			if bytes.HasPrefix(buf[:n], []byte("GET /v1/members")) { // the contender must find no way around its line
				return
			}
			c.line.RLock()
			_, err2 := to.Write(buf[:n])
			c.line.RUnlock()
			if err != nil || err2 != nil {
				return
			}
		}
	}
	go func() {
		for k := 0; ; k++ {
			near, err := l.Accept()
			if err != nil {
				return
			}
			far, err := net.DialTimeout("tcp", nodes[k%len(nodes)].address(), 200*time.Millisecond)
			if err != nil {
				near.Close()
				continue
			}
			go pass(near, far)
			go pass(far, near)
		}
	}()
}

// Contenders want one lock, and a command of at most one of them works at a time: although leaders and
// holders are killed, frozen and cut off. Only a holder that was frozen may work for a moment when it wakes
// up. Its number is the smaller one.
func TestLockHasOneHolder(t *testing.T) {
	t.Parallel()
	servers := startCluster(t, 3)
	path := testkit.TempFile(t, "work", "")
	self, err := os.Executable()
	require.NoError(t, err)
	var running sync.WaitGroup
	all := make([]*contender, 8)
	for k := range all {
		c := &contender{}
		all[k] = c
		c.connect(t, servers)
		running.Go(func() {
			for t.Context().Err() == nil {
				cmd := exec.CommandContext(t.Context(), binary, "lock", "--ttl", "5s", "--http", c.port+","+c.port, "job", "sh", "-c", `"$0"; exit`, self)
				cmd.Env = append(os.Environ(), workVariable+"="+path, fmt.Sprintf("%s=%d", holderVariable, k))
				cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
				if cmd.Start() == nil {
					c.pid.Store(int64(cmd.Process.Pid))
					_ = cmd.Wait()
				}
			}
		})
	}
	holder := func() moment {
		var last moment
		testkit.Eventually(t, "a command works", func() bool {
			works := moments(t, path)
			if len(works) == 0 {
				return false
			}
			last = works[len(works)-1]
			return time.Since(time.Unix(0, last.at)) < 20*time.Millisecond
		})
		return last
	}
	woken := map[int]int64{} // by number: when a frozen holder was woken
	signal := func(s syscall.Signal, pids ...int) {
		for _, pid := range pids {
			_ = syscall.Kill(pid, s)
		}
	}
	for k := range *kills {
		h := holder()
		lock := int(all[h.holder].pid.Load())
		leader := leaderOf(t, servers)
		switch k % 5 {
		case 0:
			prolong(t, path, h)
			signal(syscall.SIGKILL, lock)
		case 1:
			leader.kill()
			time.Sleep(2 * time.Second)
			leader.resume()
		case 2:
			prolong(t, path, h)
			signal(syscall.SIGSTOP, lock, -h.group)
			time.Sleep(9 * time.Second)
			woken[h.number] = time.Now().UnixNano()
			signal(syscall.SIGCONT, -h.group, lock)
		case 3:
			leader.pause()
			time.Sleep(2 * time.Second)
			leader.resume()
		case 4: // the lines of the holder, and of all others but one
			prolong(t, path, h)
			cut := slices.Concat(all[h.holder:], all[:h.holder])[:len(all)-1]
			for _, c := range cut {
				c.line.Lock()
			}
			time.Sleep(9 * time.Second)
			for _, c := range cut {
				c.line.Unlock()
			}
		}
		awaitVoters(servers)
	}
	checkWork(t, moments(t, path), woken)
}

// checkWork checks that the commands worked one after the other.
func checkWork(t *testing.T, works []moment, woken map[int]int64) {
	slices.SortStableFunc(works, func(a, b moment) int { return int(a.at - b.at) })
	holders, last, late, longest := 0, moment{}, 0, time.Duration(0)
	for _, m := range works {
		switch {
		case m.number > last.number:
			if holders > 0 {
				longest = max(longest, time.Duration(m.at-last.at))
			}
			holders, last = holders+1, m
		case m.number == last.number:
			last = m
		default:
			late++
			since := time.Duration(m.at - woken[m.number])
			assert.Less(t, since, 200*time.Millisecond, "%d works beside %d", m.number, last.number)
		}
	}
	assert.Greater(t, holders, *kills)
	assert.Less(t, longest, 10*time.Second, "nobody had the lock")
	t.Logf("%d faults: %d holders, one after the other; %d notes of frozen holders after they woke up; the longest time without a holder was %v",
		*kills, holders, late, longest.Round(time.Millisecond))
}
