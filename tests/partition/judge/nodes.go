package judge

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
)

// This file starts, signals and kills the processes of the program under test. Nodes are numbered from 0.
// A process that ends by itself is reported to exits.go.

// node is the state of one of the program's three nodes, which outlasts its restarts.
type node struct {
	pid         int           // pid is 0 while the node is down.
	exited      chan struct{} // exited is closed when the current process has ended.
	hasListened atomic.Bool   // hasListened is set once any process of the node has opened its HTTP port.
	// killSequence rises by one when a kill begins, and again when it ends, so it is odd during a kill. A client that
	// reads it before and after a request can therefore tell whether a kill has overlapped the request.
	killSequence atomic.Int64
}

func (n *node) isDown() bool { return n.pid == 0 }

// isDuringKill reports whether a value of killSequence was read while the judge was killing the node.
func isDuringKill(killSequence int64) bool { return killSequence%2 == 1 }

// start launches all the nodes before it waits, because a node may need its peers before it listens.
func (j *judge) start(nodes ...int) {
	j.launch(nodes...)
	j.expectListening(nodes...)
}

// startWithout starts some nodes while the absent nodes stay down. The contract allows a store not to listen until its
// peers are up. For such a store, startWithout starts the absent nodes after all, and notes that in the result.
func (j *judge) startWithout(nodes, absent []int) {
	j.launch(nodes...)
	if len(absent) > 0 {
		haveListened := j.poll(listenLimit, func() bool { return j.allListen(nodes) })
		if !haveListened && j.ctx.Err() == nil {
			peer := history.NodeName(absent[0])
			j.addNote(fmt.Sprintf("A node did not listen without %s, so the judge started all nodes.", peer))
			j.launch(absent...)
			nodes = allNodes
		}
	}
	j.expectListening(nodes...)
}

// addNote announces a remark, and adds it to the result unless it is there already.
func (j *judge) addNote(text string) {
	j.announce("    " + text)
	if !slices.Contains(j.result.Notes, text) {
		j.result.Notes = append(j.result.Notes, text)
	}
}

// expectListening waits until each node has opened its HTTP port, and sets its hasListened. It reports a violation if a
// node takes longer than listenLimit.
func (j *judge) expectListening(nodes ...int) {
	for _, n := range nodes {
		problem := fmt.Sprintf("%s does not listen on %s within %v", history.NodeName(n), j.network.Addr(n), listenLimit)
		if j.nodes[n].hasListened.Load() {
			problem += " of its restart"
		} else {
			problem += ". Does it use --bind and --http-port?"
		}
		j.expectWithin(listenLimit, history.Stability, problem, func() bool { return j.listens(n) })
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
			j.endWithoutVerdict(fmt.Sprintf("the judge cannot start %s: %v", history.NodeName(n), err))
		}
	}
}

// startProcess starts a node, and watches for its exit. A restart has the same command line and working directory.
func (j *judge) startProcess(n int) error {
	node, name := &j.nodes[n], history.NodeName(n)
	cmd := cluster.NodeCommand(n, j.program, j.joinFlags(n)...)
	cmd.Dir = filepath.Join(j.dir, name)
	stdout := &stream{judge: j, name: name + " stdout"}
	stderr := &stream{judge: j, name: name + " stderr"}
	cmd.Stdout, cmd.Stderr = stdout, stderr
	// The program may be a script, so signals go to a process group, which includes the script's children.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.WaitDelay = time.Second // Without a limit, Wait would hang while a child of the script keeps the streams open.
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
		wasEndedByJudge := isDuringKill(node.killSequence.Load()) || j.hasSentQuit.Load()
		if !wasEndedByJudge {
			j.reportExit(n, cmd.ProcessState)
		}
	}()
	return nil
}

// joinFlags returns the flags with which the first node bootstraps the cluster, and the other nodes join it.
func (j *judge) joinFlags(n int) []string {
	const firstNode = 0
	if n == firstNode {
		return []string{"--bootstrap"}
	}
	return []string{"--join", j.network.Addr(firstNode)}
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

// kill sends SIGKILL to the nodes, and waits until they are gone. It signals all of them before it waits, so that none
// has time to finish a save.
func (j *judge) kill(nodes ...int) {
	for _, n := range nodes {
		j.nodes[n].killSequence.Add(1) // The kill begins.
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
		j.expectWithin(listenLimit, history.Stability, problem, func() bool { return !j.listens(n) })
		node.killSequence.Add(1) // The kill has ended.
	}
}
