package cluster

import (
	"flag"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	nodes     = flag.Int("nodes", 3, "partition test: servers")
	faultsFor = flag.Duration("for", 10*time.Second, "partition test: how long faults are made; above 8m with -timeout 0")
	faultSeed = flag.Uint64("seed", 0, "partition test: decides which faults; 0 draws one")
)

// inNetwork prepares a server for each node of the network. It returns nil if another process has run
// the test.
func inNetwork(t *testing.T) (servers []*server) {
	dir := inNamespaces(t)
	if dir == "" {
		return nil
	}
	require.GreaterOrEqual(t, *nodes, 3, "-nodes")
	if err := makeNetwork(*nodes); err != nil {
		require.NoError(t, os.WriteFile(filepath.Join(dir, missingFile), []byte(err.Error()), 0o644))
		t.SkipNow()
	}
	for k := range *nodes {
		s := newServer(t, k+1, dir, 8221, 2221)
		s.host, s.via = nodeAddress(k), []string{"ip", "netns", "exec", namespace(k)}
		s.flags("--bootstrap", "--bind", s.host)
		if k > 0 {
			s.flags("--join", servers[0].address(), "--bind", s.host)
		}
		servers = append(servers, s)
	}
	return servers
}

// Servers on a real network are cut off, also one way, killed, stopped and restarted.
// Try -for=10m -nodes=5 -timeout 0 -v.
func TestPartitionsLoseNothing(t *testing.T) {
	t.Parallel()
	servers := inNetwork(t)
	if servers == nil {
		return // the second process has done it
	}
	startAll(servers)
	seed := *faultSeed
	if seed == 0 {
		seed = uint64(time.Now().UnixNano()) % 1_000_000
	}
	t.Logf("-seed=%d -nodes=%d -for=%v", seed, *nodes, *faultsFor)
	underLoad(t, servers, func(w *workload) []*server {
		n := &nemesis{workload: w, servers: servers, rand: rand.New(rand.NewPCG(seed, 0)), run: *faultsFor, loss: newLinks(*nodes)}
		n.rage()
		return servers
	})
}

// A leader that is cut off leads on for a second, and does not answer.
func TestClientsOfOtherNodesNoticeNoPartitionOfTheLeader(t *testing.T) {
	servers := inNetwork(t)
	if servers == nil {
		return // the second process has done it
	}
	startAll(servers)
	heal := func(*server) { newLinks(*nodes).apply(t) }
	loseLeaders(t, servers, heal, func(leader *server) {
		l, victim := newLinks(*nodes), slices.Index(servers, leader)
		for k := range servers {
			if k != victim {
				l.separate([]int{k}, []int{victim})
			}
		}
		l.apply(t)
	})
}

// links has, as links[to][from], how many percent a server drops of what another sends.
type links [][]int

func newLinks(nodes int) links {
	l := make(links, nodes)
	for k := range l {
		l[k] = make([]int, nodes)
	}
	return l
}

func (l links) cut(from, to []int) {
	for _, f := range from {
		for _, t := range to {
			l[t][f] = 100
		}
	}
}

func (l links) separate(a, b []int) {
	l.cut(a, b)
	l.cut(b, a)
}

// apply makes the network as lossy as l says.
func (l links) apply(t *testing.T) {
	for to := range l {
		require.NoError(t, drop(to, l[to]))
	}
}

// partitions are the faults of the network. The first of the servers is the victim.
var partitions = []struct {
	name string
	draw func(l links, s []int, r *rand.Rand)
}{
	{"isolated", func(l links, s []int, _ *rand.Rand) { l.separate(s[:1], s[1:]) }},
	{"deaf", func(l links, s []int, _ *rand.Rand) { l.cut(s[1:], s[:1]) }},
	{"mute", func(l links, s []int, _ *rand.Rand) { l.cut(s[:1], s[1:]) }},
	{"in the smaller half", func(l links, s []int, _ *rand.Rand) { l.separate(s[:len(s)/2], s[len(s)/2:]) }},
	{"the bridge between two halves", func(l links, s []int, _ *rand.Rand) { l.separate(s[1:1+len(s)/2], s[1+len(s)/2:]) }},
	{"in a ring", func(l links, s []int, _ *rand.Rand) { // of five; of three, each is alone
		for k := range s {
			l.separate(s[k:k+1], s[(k+2)%len(s):][:1])
		}
	}},
	{"among one-way cuts", func(l links, _ []int, r *rand.Rand) { l.some(100, r) }},
	{"among lossy links", func(l links, _ []int, r *rand.Rand) { l.some(2+r.IntN(20), r) }},
}

// some gives a third of the links a loss.
func (l links) some(percent int, r *rand.Rand) {
	for to := range l {
		for from := range l {
			if from != to && r.IntN(3) == 0 {
				l[to][from] = percent
			}
		}
	}
}

func TestPartitionsAreWhatTheyAreCalled(t *testing.T) {
	for k, want := range []string{ // which of five servers each one does not hear
		"1234 0 0 0 0",
		"1234    ",
		" 0 0 0 0",
		"234 234 01 01 01",
		" 34 34 12 12",
		"23 34 04 01 12",
	} {
		l, deafTo := newLinks(5), make([]string, 5)
		partitions[k].draw(l, []int{0, 1, 2, 3, 4}, nil)
		for to := range l {
			for from, percent := range l[to] {
				if percent > 0 {
					deafTo[to] += fmt.Sprint(from)
				}
			}
		}
		assert.Equal(t, want, strings.Join(deafTo, " "), partitions[k].name)
	}
}

// nemesis does to a cluster what machines and networks do.
type nemesis struct {
	*workload
	servers []*server
	rand    *rand.Rand
	loss    links
	run     time.Duration // how long faults are made
}

// rage lets fault follow fault, each kind once before any comes again, and heals each.
func (n *nemesis) rage() {
	type fault struct {
		name string
		do   func(order []int)
	}
	faults := []fault{
		{"killed", func(order []int) { n.some(order, (*server).kill) }},
		{"stopped", func(order []int) { n.some(order, (*server).stop) }},
		{"paused", func(order []int) { n.some(order, (*server).pause) }},
		{"killed and started in a partition", func(order []int) {
			n.partition(partitions[n.rand.IntN(len(partitions))].draw, order)
			n.hold()
			n.some(order, (*server).kill)
			n.hold()
			n.some(order, (*server).resume)
		}},
	}
	for _, p := range partitions {
		faults = append(faults, fault{p.name, func(order []int) { n.partition(p.draw, order) }})
	}
	for end := time.Now().Add(n.run); ; {
		n.rand.Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })
		for _, f := range faults {
			if !time.Now().Before(end) || n.t.Failed() {
				return
			}
			order := n.rand.Perm(len(n.servers))
			if leader := slices.Index(n.servers, leaderOf(n.t, n.servers)); n.rand.IntN(2) == 0 {
				k := slices.Index(order, leader)
				order[0], order[k] = order[k], order[0]
			}
			n.t.Logf("%8v  node%d is %s", time.Since(n.begun).Round(time.Millisecond), order[0]+1, f.name)
			f.do(order)
			n.hold()
			n.heal()
			if n.rand.IntN(2) == 0 { // or the next fault comes at once
				n.hold()
			}
		}
	}
}

// hold leaves things as they are for a while. In long runs it is a long while now and then:
// the next change must not hide what a broken connection or a lost election left behind.
func (n *nemesis) hold() {
	longest := min(n.run/16, 4*time.Second)
	if n.run > 2*time.Minute && n.rand.IntN(10) == 0 {
		longest *= 5
	}
	time.Sleep(200*time.Millisecond + time.Duration(n.rand.Int64N(int64(longest)+1)))
}

// some does something to the victim, and perhaps to more servers.
func (n *nemesis) some(order []int, do func(*server)) {
	for _, k := range order[:1+n.rand.IntN(len(order))] {
		do(n.servers[k])
		n.majorityIs(n.majority())
	}
}

func (n *nemesis) partition(draw func(links, []int, *rand.Rand), order []int) {
	n.loss = newLinks(len(n.servers))
	draw(n.loss, order, n.rand)
	n.loss.apply(n.t)
	n.majorityIs(n.majority())
}

// heal ends all faults, those of the network first or last.
func (n *nemesis) heal() {
	heal := []func(){
		func() { n.partition(func(links, []int, *rand.Rand) {}, nil) },
		func() {
			for _, s := range n.servers {
				s.resume()
			}
		},
	}
	first := n.rand.IntN(2)
	heal[first]()
	heal[1-first]()
	n.majorityIs(true)
}

// majority reports whether more than half of the servers are up and hear each other.
func (n *nemesis) majority() bool {
	for set := range uint(1) << len(n.servers) {
		if bits.OnesCount(set) > len(n.servers)/2 && n.connected(set) {
			return true
		}
	}
	return false
}

func (n *nemesis) connected(set uint) bool {
	for a, s := range n.servers {
		for b := range n.servers {
			if set>>a&set>>b&1 == 1 && (!s.isUp() || n.loss[a][b] > 0) {
				return false
			}
		}
	}
	return true
}
