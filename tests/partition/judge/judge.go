// Package judge tests any program that follows the contract in README.md, for make partition BIN=PROGRAM.
//
// The judge knows nothing of the program but its responses.
//
//   - faults.go: the schedule of faults.
//   - nodes.go: the processes.
//   - clients.go: the requests.
//   - check.go: the verdict on the responses.
//   - output.go: what the nodes print.
//   - evidence.go: what the report shows of a violation.
package judge

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/verdict"
)

// Nodes is the size of the cluster.
const Nodes = 3

var allNodes = []int{0, 1, 2}

const (
	listenLimit  = 10 * time.Second // from a node's start until its HTTP port is open
	voteLimit    = 5 * time.Second  // from then until the node is a voter
	serviceLimit = 15 * time.Second // until a healthy majority serves
	requestLimit = 2 * time.Second
)

// judge is one run.
type judge struct {
	network      cluster.Backend
	program, dir string
	begin        time.Time
	nodes        [Nodes]node
	keySuffix    string // makes the keys fresh, because a store may have kept the data of an earlier run
	output       output
	isQuitting   atomic.Bool // is set once the nodes are asked for their stacks
	stacks       string
	ctx          context.Context // ends with the first violation
	cancel       context.CancelFunc

	mu     sync.Mutex // guards the following fields
	ops    []operation
	result history.Result
}

// Run judges a program, whose path is absolute, on a network on which no node runs yet. The nodes' working
// directories are in dir.
func Run(network cluster.Backend, program, dir string) history.Result {
	j := newJudge(network, program, dir)
	j.formCluster()
	stopClients := j.startClients()
	j.awaitService(allNodes, "no cluster has formed")
	j.sleep(holdTime) // A store that is wrong even without faults shows that now.
	j.injectFaults()
	stopClients()
	j.readKeysWrittenOnce()
	j.kill(allNodes...)
	if j.result.Refusal != "" {
		return j.result
	}
	j.checkHistory()
	return j.finish()
}

func newJudge(network cluster.Backend, program, dir string) *judge {
	j := &judge{network: network, program: program, dir: dir, begin: time.Now()}
	j.keySuffix = fmt.Sprintf("_%06x", rand.IntN(1<<24))
	j.ctx, j.cancel = context.WithCancel(context.Background())
	j.result = history.Result{
		Backend: history.ProcessesBackend,
		Program: filepath.Base(program),
		World:   history.Setup{Nodes: Nodes, Description: fmt.Sprintf("%d nodes of %s", Nodes, program)},
		Checked: map[string]int{},
	}
	return j
}

// formCluster gives each node time to join before the next node starts.
func (j *judge) formCluster() {
	for _, n := range allNodes {
		if j.nodes[n].pid == 0 {
			j.announce("start " + history.NodeName(n))
			j.startEvenIfPeersAreNeeded([]int{n}, allNodes[n+1:])
		}
		j.sleep(voteLimit)
	}
}

func (j *judge) now() time.Duration { return time.Since(j.begin) }

func (j *judge) announce(step string) {
	if j.ctx.Err() == nil {
		fmt.Fprintf(os.Stderr, "%5.1f s: %s\n", j.now().Seconds(), step)
		j.output.add(outputLine{j.now(), judgeSource, step})
	}
}

// sleep returns early after a violation.
func (j *judge) sleep(d time.Duration) {
	select {
	case <-time.After(d):
	case <-j.ctx.Done():
	}
}

// poll reports whether a condition comes true within the limit, and before any violation.
func (j *judge) poll(limit time.Duration, isDone func() bool) bool {
	deadline := j.now() + limit
	for j.ctx.Err() == nil {
		if isDone() {
			return true
		}
		if j.now() > deadline {
			break
		}
		j.sleep(20 * time.Millisecond)
	}
	return false
}

// await waits for a condition. If the limit passes first, it reports that the run makes no progress.
func (j *judge) await(limit time.Duration, guarantee, problem string, isDone func() bool) {
	if !j.poll(limit, isDone) && j.ctx.Err() == nil {
		j.violate(verdict.NoProgress, guarantee, problem)
		j.askForStacks() // The fault is still on, and its end could free the nodes.
	}
}

// violate records a violation, and ends the run.
func (j *judge) violate(kind verdict.Kind, guarantee, summary string, evidence ...operation) {
	j.mu.Lock()
	defer j.mu.Unlock()
	v := history.Violation{Kind: kind, Guarantee: guarantee, Summary: summary, At: j.now()}
	if kind == verdict.NoProgress {
		evidence = latestOfEachClient(j.ops)
	}
	for _, op := range evidence {
		v.Ops = append(v.Ops, op.Op)
	}
	if kind == verdict.WrongResult && len(evidence) > 0 {
		v.At = evidence[len(evidence)-1].Return
	}
	j.result.Add(v)
	j.cancel()
}

// refuse ends the run without a verdict.
func (j *judge) refuse(reason string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.result.Refusal = reason
	j.cancel()
}

// finish adds what the report shows.
func (j *judge) finish() history.Result {
	r := j.result
	r.Duration = j.now()
	samples := make([]history.Sample, len(j.ops))
	for k, op := range j.ops {
		samples[k].Op = op.Op
	}
	r.Buckets = history.Summarize(samples, r.Duration)
	r.Checked[history.Stability] = len(j.ops)
	for k := range r.Violations {
		j.addEvidence(&r.Violations[k])
	}
	r.PutGravestFirst()
	return r
}
