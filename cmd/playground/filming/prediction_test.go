package filming

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"dbdb/raft"
	"dbdb/tests/sim"
	"dbdb/tests/sim/play"

	"github.com/stretchr/testify/assert"
)

// This file checks that headlines come true. A headline is the web UI's summary of a cluster (headline.go), and
// often predicts something, such as that a leader can commit.

var headlinesFlag = flag.Int("headlines", 300, "the number of random scripts whose headlines are checked")

// prediction pairs the words of a headline with a check of what happens next. If the pattern captures a server's
// number, the check gets that number.
type prediction struct {
	pattern string
	holds   func(f *future, server int) bool
}

var predictions = []prediction{
	{
		`n(\d)(?:, of term \d+,)? (?:reaches a majority and can commit|leads, and its heartbeats)`,
		(*future).commitsAtOnce,
	},
	{`n(\d)[^.]* (?:can commit no new write|so its clients wait)`, (*future).neverCommits},
	{`n(\d)(?: steps down as soon|, the leader of term \d+, must step down)`, (*future).stepsDown},
	{`No write can commit`, (*future).nobodyCommits},
	{`will ask for votes`, (*future).someTimerFires},
	{`no timer runs out|heartbeats refill the timers`, (*future).staysCalm},
}

// The test injects random faults, and reads the resulting headline. For each prediction in the headline, it
// replays the script, lets the cluster go on, and expects the prediction to hold.
func TestHeadlinePredictsWhatHappens(t *testing.T) {
	timesChecked := map[string]int{}
	for seed := range *headlinesFlag {
		script := randomFaults(rand.New(rand.NewPCG(uint64(seed), 0)))
		headline := lastStep(strings.Join(script, "\n")).Headline[0]
		for _, p := range predictions {
			match := regexp.MustCompile(p.pattern).FindStringSubmatch(headline)
			if match == nil {
				continue
			}
			timesChecked[p.pattern]++
			server := 0
			if len(match) > 1 {
				server, _ = strconv.Atoi(match[1])
			}
			f := futureOf(script)
			holds := p.holds(f, server)
			assert.True(t, holds, "%q is false in: %s\n%s", match[0], headline, script.Playground())
			f.Stage.Abandon()
			assert.Nil(t, f.Stage.Failure())
		}
	}
	assert.Len(t, timesChecked, len(predictions), "each kind of prediction occurs")
	t.Log(timesChecked)
}

// randomFaults returns a script such as a user of the playground might make, with many one-way cuts.
func randomFaults(r *rand.Rand) play.Script {
	size := 3 + r.IntN(3)
	options := oneOf(r, "", "", " pre-vote", " pre-vote check-quorum")
	cluster := fmt.Sprintf("cluster %d random-timeouts seed=%d%s", size, r.IntN(1000), options)
	script := play.Script{cluster, "timeout n1", "run 10"}
	faults := 1 + r.IntN(8)
	for range faults {
		script = append(script, randomFault(r, size)...)
		script = append(script, fmt.Sprint("run ", oneOf(r, 0, 3, 40)))
	}
	return script
}

// randomFault returns the commands of one fault. The fault involves a server A, and either one other server B or
// each of the other servers in turn.
func randomFault(r *rand.Rand, size int) (commands []string) {
	shuffled := r.Perm(size) // These indexes start at 0, so 0 stands for n1.
	operation := oneOf(r, "remove B at A", "remove A at A", "transfer to B at A")
	template := oneOf(r,
		"cut A->B", "cut B->A", "cut A->B", "cut A B", "reconnect A B",
		"crash B", "start B", "set A x=", "slow B", operation)

	firstLeader, anyServer := 0, shuffled[0]
	a := oneOf(r, firstLeader, anyServer)
	others := slices.DeleteFunc(shuffled, func(b int) bool { return b == a })
	count := oneOf(r, 1, 1, len(others))
	for _, b := range others[:count] {
		names := strings.NewReplacer("A", serverName(a+1), "B", serverName(b+1))
		commands = append(commands, names.Replace(template))
	}
	return commands
}

func oneOf[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// longWait is two seconds in ticks, which is longer than an election timeout, even after failed elections
// have doubled it twice.
const longWait = 200

// future is a cluster that has played a script, with the events that have happened since.
type future struct {
	play.Player
	events []sim.StageEvent
}

// futureOf plays a script. It then drops the messages in flight, because a headline describes only the
// servers and their links.
func futureOf(script play.Script) *future {
	f := &future{}
	f.Watch = func(e sim.StageEvent) { f.events = append(f.events, e) }
	f.do(script...)
	f.do("drop", "expire")
	f.events = nil
	return f
}

// do executes commands until a check fails.
func (f *future) do(commands ...string) {
	for _, command := range commands {
		if f.Stage == nil || f.Stage.Failure() == nil {
			f.Do(command)
		}
	}
}

func (f *future) countLeaders() (count int) {
	for n := range f.Stage.Servers() {
		if f.Stage.Server(n + 1).Leads {
			count++
		}
	}
	return count
}

// firstRule waits, and returns the first of the given rules that any server has followed, or "".
func (f *future) firstRule(rules ...raft.Rule) raft.Rule {
	f.Stage.Run(longWait)
	for _, e := range f.events {
		if slices.Contains(rules, e.Event.Rule) {
			return e.Event.Rule
		}
	}
	return ""
}

func (f *future) nobodyCommits(int) bool {
	f.syncDisks()
	return f.firstRule(raft.RuleCommit) == ""
}

func (f *future) someTimerFires(int) bool {
	f.syncDisks()
	return f.firstRule(raft.RuleTimeout, raft.RuleElectionFailed) != ""
}

// syncDisks keeps a slow disk from postponing a prediction for ever.
func (f *future) syncDisks() {
	for n := range f.Stage.Servers() {
		f.Stage.Fast(n + 1)
	}
	f.do("drop")
}

// commitsWithin reports whether a leader commits a new write in its present term.
func (f *future) commitsWithin(leader, ticks int) bool {
	before := f.Stage.State(leader)
	f.do(fmt.Sprintf("set n%d y=1", leader), fmt.Sprintf("heartbeat n%d", leader), "settle")
	f.Stage.Run(ticks)
	return slices.ContainsFunc(f.events, func(e sim.StageEvent) bool {
		isNewEntry := int(e.Event.Index) > len(before.Log)
		return e.Event.Rule == raft.RuleCommit && e.Event.Term == before.Term && isNewEntry
	})
}

func (f *future) commitsAtOnce(leader int) bool { return f.commitsWithin(leader, 0) }

func (f *future) neverCommits(leader int) bool { return !f.commitsWithin(leader, longWait) }

// stepsDown reports whether a leader learns of a higher term within one round of heartbeats.
func (f *future) stepsDown(leader int) bool {
	term := f.Stage.State(leader).Term
	f.syncDisks()
	f.sendHeartbeats()
	return f.Stage.State(leader).Term > term
}

func (f *future) sendHeartbeats() {
	for n := range f.Stage.Servers() {
		f.Stage.Heartbeat(n + 1)
	}
	f.Stage.Settle()
}

// staysCalm reports whether, after the next heartbeat, no timer runs out before a leader steps down.
func (f *future) staysCalm(int) bool {
	before := f.countLeaders()
	f.syncDisks()
	f.sendHeartbeats()
	if before > 1 && f.countLeaders() < before {
		return true // One of several leaders has stepped down, which ends the prediction.
	}
	rule := f.firstRule(raft.RuleTimeout, raft.RuleElectionFailed, raft.RuleQuorumLost)
	return rule == "" || rule == raft.RuleQuorumLost
}
