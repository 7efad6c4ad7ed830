package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// cluster is three servers of a peer, with new data.
type cluster struct {
	peer
	security security
	credentials
	link          link
	equalTimeouts bool         // see equalTimeout
	profilePath   string       // where perf writes, or ""
	refusals      atomic.Int64 // 429 responses to the official client

	dir    string
	output *os.File // what the servers print
	nodes  []*node
	leader *node // as awaitReady last found it
}

// node is one server.
type node struct {
	name, dir    string
	raft, client string // addresses
	process      *os.Process
	ended        chan struct{} // closed when the process has ended
}

// patience is how long servers may take to start, or to recover after a kill.
const patience = time.Minute

// create starts servers without data.
func (c *cluster) create(tmp string) (err error) {
	if c.dir, err = os.MkdirTemp(tmp, "data-"); err != nil {
		return err
	}
	if c.output, err = os.Create(filepath.Join(c.dir, "output")); err != nil {
		return err
	}
	if c.credentials, err = c.security.createCredentials(c.dir); err != nil {
		return err
	}
	addrs := freeAddresses(6)
	for k := range 3 {
		n := &node{name: fmt.Sprintf("node%d", k+1), raft: addrs[2*k], client: addrs[2*k+1]}
		n.dir = filepath.Join(c.dir, n.name)
		if err := os.Mkdir(n.dir, 0o700); err != nil {
			return err
		}
		c.nodes = append(c.nodes, n)
	}
	if err := c.startLink(); err != nil {
		return err
	}
	return c.start()
}

// awaitReady returns when all servers are voters and ready.
func (c *cluster) awaitReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for err := c.findLeader(); err != nil; err = c.findLeader() {
		if !c.running() || !pause(ctx, 5*time.Millisecond) {
			text, _ := os.ReadFile(c.output.Name())
			return fmt.Errorf("the servers do not start: %w\n%s", err, text[max(0, len(text)-2000):])
		}
	}
	if c.token != "" && c.enableAuth != nil {
		return c.enableAuth(ctx, c)
	}
	return nil
}

// Servers listen at ports below those that the system gives to outgoing connections. An outgoing
// connection could otherwise take a port before its server starts, or while its server is dead.
const firstPort, portCount = 16384, 16384

// portsTried makes freeAddresses use the ports in turn, because a port that looks free may belong to
// a server that is still starting.
var portsTried = rand.IntN(portCount)

func freeAddresses(n int) (free []string) {
	for len(free) < n {
		portsTried++
		addr := fmt.Sprintf("localhost:%d", firstPort+portsTried%portCount)
		if l, err := net.Listen("tcp", addr); err == nil {
			_ = l.Close()
			free = append(free, addr)
		}
	}
	return free
}

// start starts all servers, the first time or after a kill.
func (c *cluster) start() error {
	for _, n := range c.nodes {
		if err := c.startNode(n); err != nil {
			return err
		}
	}
	return nil
}

func (c *cluster) startNode(n *node) error {
	cmd := exec.Command(c.binary, c.args(c, n)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = c.dir, c.output, c.output
	cmd.Env = slices.Concat(c.env, os.Environ())
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // if this process is killed
	if err := cmd.Start(); err != nil {
		return err
	}
	ended := make(chan struct{})
	go func() {
		_ = cmd.Wait()
		close(ended)
	}()
	n.process, n.ended = cmd.Process, ended
	return nil
}

func (c *cluster) running() bool {
	for _, n := range c.nodes {
		select {
		case <-n.ended:
			return false
		default:
		}
	}
	return true
}

// findLeader fails unless all servers are voters and ready, and exactly one leads. A leader that was frozen
// believes for a moment that it still leads.
func (c *cluster) findLeader() error {
	var leaders []*node
	for _, n := range c.nodes {
		s, err := c.status(n, c.credentials)
		if err != nil {
			return err
		}
		if !s.ready || s.voters != len(c.nodes) {
			return fmt.Errorf("%s is not ready, or knows %d voters", n.name, s.voters)
		}
		if s.leads {
			leaders = append(leaders, n)
		}
	}
	if len(leaders) != 1 {
		return fmt.Errorf("%d servers lead", len(leaders))
	}
	c.leader = leaders[0]
	return nil
}

// members lists all servers, with commas between them.
func (c *cluster) members(format func(*node) string) string {
	var all []string
	for _, n := range c.nodes {
		all = append(all, format(n))
	}
	return strings.Join(all, ",")
}

// kill sends SIGKILL to servers and waits for their end.
func kill(nodes ...*node) {
	for _, n := range nodes {
		if n.process != nil {
			_ = n.process.Kill()
			<-n.ended
		}
	}
}

// stop kills all servers and removes their data.
func (c *cluster) stop() error {
	kill(c.nodes...)
	c.stopLink()
	return errors.Join(c.output.Close(), os.RemoveAll(c.dir))
}

// used is the CPU time of all servers and of the clients.
type used struct{ servers, clients time.Duration }

// add adds the time between two calls of usage.
func (u *used) add(to, from used) {
	u.servers += to.servers - from.servers
	u.clients += to.clients - from.clients
}

func (c *cluster) usage() (u used, err error) {
	if u.clients, err = cpuTime(os.Getpid()); err != nil {
		return u, err
	}
	for _, n := range c.nodes {
		cpu, err := cpuTime(n.process.Pid)
		if err != nil {
			return u, err
		}
		u.servers += cpu
	}
	return u, nil
}

// cpuTime is what clock_getcpuclockid(3) finds, to the nanosecond; /proc has ticks of 10 ms.
func cpuTime(pid int) (time.Duration, error) {
	const schedulerClock = 2
	var t unix.Timespec
	err := unix.ClockGettime(int32(^pid<<3|schedulerClock), &t)
	return time.Duration(t.Nano()), err
}

// residentMemory is the mean over all servers, in MiB.
func (c *cluster) residentMemory() (float64, error) {
	kib, err := c.procField("status", "VmRSS:")
	return mean(kib) / 1024, err
}

// peakMemory is the most that any server has had resident, in MiB.
func (c *cluster) peakMemory() (float64, error) {
	kib, err := c.procField("status", "VmHWM:")
	if err != nil {
		return 0, err
	}
	return slices.Max(kib) / 1024, nil
}

// bytesWritten is the size of the writes to files that Linux has charged to a server since its start, as the mean over
// all servers. README.md explains how that differs from what the disk receives.
func (c *cluster) bytesWritten() (float64, error) {
	written, err := c.procField("io", "write_bytes:")
	return mean(written), err
}

// procField returns the number after a field's name in a file of each server's /proc/PID.
func (c *cluster) procField(file, field string) (all []float64, _ error) {
	for _, n := range c.nodes {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", n.process.Pid, file))
		if err != nil {
			return nil, err
		}
		_, rest, _ := strings.Cut(string(text), field)
		var number float64
		if _, err := fmt.Sscan(rest, &number); err != nil {
			return nil, err
		}
		all = append(all, number)
	}
	return all, nil
}

func mean(values []float64) float64 {
	sum := 0.0
	for _, v := range values {
		sum += v
	}
	return sum / float64(len(values))
}
