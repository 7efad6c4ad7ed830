package judge

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"
)

// This file starts, signals and kills the processes of the program under test. It also notices a process that ends by
// itself, and tells a crash of the store from a program that cannot start at all.

// node is the state of one of the program's three nodes, which outlasts its restarts.
type node struct {
	pid         int           // pid is 0 while the node is down.
	exited      chan struct{} // exited is closed when the current process has ended.
	hasListened atomic.Bool   // hasListened is set once any process of the node has opened its HTTP port.
	// killEdges rises at the beginning and at the end of each kill. A client that reads it before and after a request
	// can therefore tell whether a kill has overlapped the request.
	killEdges atomic.Int64
}

func (n *node) isDown() bool { return n.pid == 0 }

// isDuringKill reports whether a value of killEdges was read while the judge was killing the node.
func isDuringKill(killEdges int64) bool { return killEdges%2 == 1 }

// start launches all the nodes before it waits, because a node may need its peers before it listens.
func (j *judge) start(nodes ...int) {
	j.launch(nodes...)
	j.awaitListening(nodes...)
}

// startWithout starts some nodes while the absent nodes stay down. The contract allows a store not to listen until its
// peers are up. For such a store, startWithout starts the absent nodes after all, and notes that in the result.
func (j *judge) startWithout(nodes, absent []int) {
	j.launch(nodes...)
	if len(absent) > 0 {
		listenAlone := j.poll(listenLimit, func() bool { return j.allListen(nodes) })
		if !listenAlone && j.ctx.Err() == nil {
			peer := history.NodeName(absent[0])
			j.note(fmt.Sprintf("A node did not listen without %s, so the judge started all nodes.", peer))
			j.launch(absent...)
			nodes = allNodes
		}
	}
	j.awaitListening(nodes...)
}

// note announces a remark, and adds it to the result unless it is there already.
func (j *judge) note(text string) {
	j.announce("    " + text)
	if !slices.Contains(j.result.Notes, text) {
		j.result.Notes = append(j.result.Notes, text)
	}
}

// awaitListening reports a violation if a node does not open its HTTP port in time.
func (j *judge) awaitListening(nodes ...int) {
	for _, n := range nodes {
		problem := fmt.Sprintf("%s does not listen on %s within %v", history.NodeName(n), j.network.Addr(n), listenLimit)
		if j.nodes[n].hasListened.Load() {
			problem += " of its restart"
		} else {
			problem += ". Does it use --bind and --http-port?"
		}
		j.await(listenLimit, history.Stability, problem, func() bool { return j.listens(n) })
		if j.ctx.Err() == nil {
			j.nodes[n].hasListened.Store(true)
		}
	}
}

func (j *judge) allListen(nodes []int) bool {
	isSilent := func(n int) bool { return !j.listens(n) }
	return !slices.ContainsFunc(nodes, isSilent)
}

func (j *judge) listens(n int) bool {
	conn, err := net.DialTimeout("tcp", j.network.Addr(n), requestLimit)
	if err != nil {
		return false
	}
	return conn.Close() == nil
}

// launch starts the nodes' processes, without waiting for them to listen.
func (j *judge) launch(nodes ...int) {
	for _, n := range nodes {
		if j.ctx.Err() != nil {
			return
		}
		err := j.startProcess(n)
		if err != nil {
			j.refuse(fmt.Sprintf("the judge cannot start %s: %v", history.NodeName(n), err))
		}
	}
}

// startProcess starts a node, and watches for its exit. The first node bootstraps the cluster, and the others join it.
// A restart has the same command line and working directory.
func (j *judge) startProcess(n int) error {
	node, name := &j.nodes[n], history.NodeName(n)
	const firstNode = 0
	flags := []string{"--join", j.network.Addr(firstNode)}
	if n == firstNode {
		flags = []string{"--bootstrap"}
	}
	cmd := cluster.NodeCommand(n, j.program, flags...)
	cmd.Dir = filepath.Join(j.dir, name)
	stdout := &stream{judge: j, name: name + " stdout"}
	stderr := &stream{judge: j, name: name + " stderr"}
	cmd.Stdout, cmd.Stderr = stdout, stderr
	// The program may be a script, so signals go to a process group, which includes the script's children.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.WaitDelay = time.Second // A child that outlives the script keeps the streams open.
	if err := os.MkdirAll(cmd.Dir, 0o700); err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	node.pid = cmd.Process.Pid
	node.exited = make(chan struct{})
	go func() {
		defer close(node.exited)
		_ = cmd.Wait() // ProcessState says how the process ended.
		stdout.endLine()
		stderr.endLine()
		wasEndedByJudge := isDuringKill(node.killEdges.Load()) || j.isQuitting.Load()
		if !wasEndedByJudge {
			j.reportExit(n, cmd.ProcessState)
		}
	}()
	return nil
}

// reportExit ends the run because a node has exited by itself. That is a violation, unless the node has never listened.
// The store may then not have run at all, so the judge gives advice instead of a verdict.
func (j *judge) reportExit(n int, state *os.ProcessState) {
	name := history.NodeName(n)
	const linesOfAStackTrace = 40
	output := history.LastOf(j.output.since(0, name), linesOfAStackTrace)
	summary := fmt.Sprintf("%s has ended by itself (%v). Its last output:\n%s", name, state, strings.Join(output, "\n"))
	if j.nodes[n].hasListened.Load() {
		j.violate(verdict.WrongResult, history.Stability, summary)
		return
	}
	j.refuse(fmt.Sprintf("BIN does not start. %s\n%s", summary, adviceOnStarting(j.program)))
}

// adviceOnStarting guesses why a program does not start. The system's own error misleads: it calls a script missing if
// only the script's interpreter is missing.
func adviceOnStarting(program string) string {
	content, err := os.ReadFile(program)
	if err != nil {
		return err.Error()
	}
	firstLine, _, _ := bytes.Cut(content, []byte("\n"))
	isText := !bytes.Contains(content, []byte{0})
	switch {
	case isText && bytes.HasSuffix(firstLine, []byte("\r")):
		return "The script has Windows line ends (CRLF). Save it with LF"
	case bytes.HasPrefix(firstLine, []byte("#!")):
		return fmt.Sprintf("If a file was not found: the interpreter of %q must exist, "+
			"and other files need absolute paths", firstLine)
	case isText:
		return "A script must begin with its interpreter, as in #!/bin/sh"
	}
	return "If that output is not the program's own: it must be built for Linux on " + runtime.GOARCH
}

// signal sends a signal to the process group of each node that is up.
func (j *judge) signal(signal syscall.Signal, nodes ...int) {
	for _, n := range nodes {
		if node := &j.nodes[n]; !node.isDown() {
			// A negative pid names a group. The call fails if the node has exited, which reportExit reports.
			_ = syscall.Kill(-node.pid, signal)
		}
	}
}

// kill signals all the nodes before it waits, so that none has time to finish a save.
func (j *judge) kill(nodes ...int) {
	for _, n := range nodes {
		j.nodes[n].killEdges.Add(1)
	}
	j.signal(syscall.SIGKILL, nodes...)
	for _, n := range nodes {
		node := &j.nodes[n]
		if !node.isDown() {
			<-node.exited
		}
		node.pid = 0
		// A store that escapes the signal would pass without ever losing its memory.
		problem := history.NodeName(n) + " still listens after SIGKILL. " +
			"The store must stay in the process group of BIN, so start it with exec"
		j.await(listenLimit, history.Stability, problem, func() bool { return !j.listens(n) })
		node.killEdges.Add(1)
	}
}
