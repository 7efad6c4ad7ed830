package partition

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"dbdb/kvstore"
	"dbdb/tests/simnet"
)

// A drill is a scripted fault. It creates a situation that random storms rarely reach, or checks a promise that the
// workloads do not cover. The workloads keep running during a drill.

// virtualFaults returns all faults that the virtual backend can inject in a world. A fault that is listed several
// times is drawn more often, which makes up for the worlds that cannot have it.
func virtualFaults(w world) []fault {
	faults := append(commonFaults(), mistakes(w)...)
	add := func(times int, f fault) { faults = append(faults, slices.Repeat([]fault{f}, times)...) }
	add(8, fault{"storm, from %s on", anyNode, func(n *nemesis, _ []int) { n.storm(noNode) }})
	add(2, fault{"storm, with removals of %s", anyMember, stormWithRemovals})
	add(1, fault{"slow links, and kill of leader %s", leaderNode, killLeaderOnSlowLinks})
	add(1, fault{"long partition of all nodes, %s first", anyNode, separateAllNodes})
	add(1, fault{"takeover of the address of %s by another cluster", anyMember, takeOverAddress})
	if w.runs(ttls) {
		add(3, fault{"leadership transfers back and forth, from %s", leaderNode, transferBackAndForth})
		add(3, fault{"leadership transfer to paused %s", followerNode, transferToPausedNode})
	}
	// Some drills need each of their requests to succeed. A quota may reject one, and in a slow world it may time out.
	if w.Quota == 0 && !w.Slow {
		add(3, fault{"failure of leader %s, watched from the other nodes", leaderNode, failLeader})
		add(1, fault{"narrow uplink of leader %s, and a large value", leaderNode, writeOverNarrowUplink})
		add(2, fault{"deletion of a held lock, through %s", anyMember, deleteHeldLock})
		add(2, fault{"failure of %s behind a load balancer", followerNode, failBehindBalancer})
		add(1, fault{"waiters that give up, at %s", anyMember, abandonQueue})
	}
	if w.Tokens {
		add(8, fault{"revocation of a token at all nodes, %s first", anyNode, revokeToken})
	}
	if w.Tokens && !w.Slow {
		add(2, fault{"loss of a lock holder's permission, at %s", anyMember, denyRenewals})
	}
	if w.ClusterVersion != 0 {
		add(8, fault{"finalization of an upgrade, with distant %s", followerNode, finalizeUpgrade})
	}
	return faults
}

// awaitFreshConnections waits until the connections that earlier faults have stalled are replaced.
func (n *nemesis) awaitFreshConnections() { n.sleep(2500*time.Millisecond + n.world.steps(4)) }

func (n *nemesis) transferTo(through, target int) {
	n.operator.node = through
	n.operator.send(http.MethodPost, "/v1/leader/transfer?to="+nodeName(target), "")
}

// transferBackAndForth makes former leaders lead again, with whatever they remember of their earlier terms.
func transferBackAndForth(n *nemesis, order []int) {
	for k := range 10 {
		n.touch(order[k%2])
		n.transferTo(order[k%2], order[(k+1)%2])
		n.sleep(n.upTo(time.Second))
		if n.world.Slow {
			n.hold() // Otherwise each transfer would pause the writes before any of them has finished.
		}
	}
}

// transferToPausedNode makes the leader reject commands for a while, and then continue in the same term.
func transferToPausedNode(n *nemesis, order []int) {
	n.set(order[0], nodeState{paused: true})
	for range 3 {
		n.transferTo(order[1], order[0])
		n.hold()
	}
}

// killLeaderOnSlowLinks kills the leader while round trips approach the 600 ms that dbdb's timeouts allow. The progress
// bound of a slow world applies meanwhile.
func killLeaderOnSlowLinks(n *nemesis, order []int) {
	slowed := n.world
	slowed.Slow = true
	slowed.Delay = max(slowed.Delay, 200*time.Millisecond)
	n.slowedWorld.Store(&slowed)
	defer n.slowedWorld.Store(nil)
	for _, node := range order {
		n.virtual.slowDown(node, simnet.Link{Delay: slowed.Delay})
		defer n.virtual.slowDown(node, simnet.Link{})
	}
	n.hold()
	n.set(order[0], nodeState{down: true})
	n.hold()
}

// separateAllNodes heals the links just after a TCP retransmission. The next retransmission is more than progressBound
// away, so the nodes recover in time only if they open new connections.
func separateAllNodes(n *nemesis, order []int) {
	n.partition(func(l links, s []int, _ *rand.Rand) {
		for k := range s {
			l.separate(s[k:k+1], s[k+1:])
		}
	}, order)
	n.sleep(13 * time.Second)
	n.healLinks()
}

func revokeToken(n *nemesis, _ []int) {
	for range 3 {
		n.virtual.secrets.permitApp("")
		n.sleep(time.Second + n.upTo(3*time.Second))
		n.virtual.secrets.permitApp(everything)
		n.sleep(time.Second + n.upTo(time.Second))
	}
}

// promptElection is a little less than the 2 s for which a request waits for a leader.
const promptElection = 1800 * time.Millisecond

// failLeader requires that the clients of the other nodes notice only a pause, unless split votes delay the election.
func failLeader(n *nemesis, order []int) {
	n.awaitFreshConnections()
	leader := n.leader()
	var failed, elected op
	failure := n.watchFromOtherNodes(leader, func() {
		failed = n.event("nemesis", "the leader fails")
		switch n.rand.IntN(3) {
		case 0:
			n.isolateNode(leader)
		case 1:
			n.set(leader, nodeState{paused: true})
		default:
			n.set(leader, nodeState{down: true})
		}
		for _, node := range order {
			n.await("a new leader is elected", func() bool {
				return node == leader || !slices.Contains([]string{"", nodeName(leader)}, n.status(node).Leader)
			})
		}
		elected = n.event("nemesis", "all other nodes know a new leader")
	})
	if elected.Return-failed.Return > promptElection {
		return
	}
	// The new leader needs some round trips and fsyncs for the requests that waited for the old one.
	retryBound := 400*time.Millisecond + 25*(n.world.Delay+n.world.Fsync)
	n.checked(failover, 1)
	switch {
	case failure != nil:
		n.violate(failover, "a request at a healthy node failed, although a new leader was elected at once", failed, elected, *failure)
	case n.now()-elected.Return > retryBound:
		n.violate(failover, "a request kept waiting for the old leader", failed, elected, n.event("bystanders", "the last request ends"))
	}
}

// watchFromOtherNodes keeps clients busy at all nodes but the leader during a fault, and returns a request that failed.
// The writes are compare-and-swaps, so a write that is applied twice fails too.
func (n *nemesis) watchFromOtherNodes(leader int, inject func()) *op {
	var stop atomic.Bool
	var failure atomic.Pointer[op]
	expect := func(resp response, status int) response {
		if resp.status != status {
			failure.CompareAndSwap(nil, new(resp.as("%s → %d %s", resp.Text, resp.status, resp.code())))
		}
		return resp
	}
	var clients sync.WaitGroup
	for k := range 2 * n.size {
		if k%n.size == leader {
			continue
		}
		c := n.newHTTPClient(failover, fmt.Sprint("bystander ", k+1), k%n.size, nodeTimeout)
		path := fmt.Sprint("/v1/kv/bystander/", k)
		clients.Go(func() {
			written := expect(c.send(http.MethodPut, path+"?ttl=60", ""), http.StatusNoContent)
			for ; !stop.Load() && failure.Load() == nil; c.sleep(20 * time.Millisecond) {
				condition := http.Header{"If-Match": {written.header.Get("ETag")}}
				switch {
				case oneIn(3):
					expect(c.send(http.MethodGet, path, ""), http.StatusOK)
				case oneIn(2):
					expect(c.sendWith(condition, http.MethodPost, path+"?renew=true", ""), http.StatusNoContent)
				default:
					written = expect(c.sendWith(condition, http.MethodPut, path+"?ttl=60", ""), http.StatusNoContent)
				}
			}
		})
	}
	n.sleep(400 * time.Millisecond)
	inject()
	stop.Store(true)
	clients.Wait()
	return failure.Load()
}

// writeOverNarrowUplink writes a value that takes longer than an election timeout to replicate. Heartbeats
// must overtake the value.
func writeOverNarrowUplink(n *nemesis, _ []int) {
	n.awaitFreshConnections()
	leader := n.leader()
	n.touch(leader)
	n.virtual.slowDown(leader, simnet.Link{Bandwidth: 4_000_000})
	defer n.virtual.slowDown(leader, simnet.Link{})
	c := n.newHTTPClient(failover, "uploader", leader, nodeTimeout)
	before := c.status().Term
	upload := c.send(http.MethodPut, "/v1/kv/upload", strings.Repeat("x", 400_000))
	c.send(http.MethodDelete, "/v1/kv/upload", "")
	n.checked(failover, 1)
	if after := c.status().Term; after != before {
		n.violate(failover, fmt.Sprintf("a large value on a slow link caused an election: the term rose from %d to %d", before, after), upload.op)
	}
}

// withDistantFollower slows a follower's links, and calls use with clients of the leader and of that follower.
func (n *nemesis) withDistantFollower(follower int, use func(near, far *httpClient)) {
	near := n.newHTTPClient(upgrades, "application", n.leader(), nodeTimeout)
	far := n.newHTTPClient(upgrades, "application", follower, nodeTimeout)
	n.touch(follower)
	n.virtual.slowDown(follower, simnet.Link{Delay: 100 * time.Millisecond})
	defer n.virtual.slowDown(follower, simnet.Link{})
	use(near, far)
}

// useFirstTTL makes an old cluster raise its version.
func (n *nemesis) useFirstTTL() {
	n.awaitFreshConnections()
	n.withDistantFollower((n.leader()+1)%n.size, func(near, far *httpClient) {
		set := near.send(http.MethodPut, "/v1/kv/first?ttl=60", "")
		if set.Outcome != succeeded {
			return
		}
		renewal := far.send(http.MethodPost, "/v1/kv/first?renew=true", "")
		n.checked(upgrades, 1)
		if renewal.status == http.StatusNotFound {
			n.violate(upgrades, "a node denied that the cluster's first key with a TTL exists", set.op, renewal.op)
		}
		if version := near.status().ClusterVersion; version < kvstore.TTLVersion {
			n.violate(upgrades, fmt.Sprintf("a cluster of version %d stored a TTL, which its oldest nodes could not read", version), set.op)
		}
	})
}

// finalizeUpgrade requires that even a node that lags deduplicates writes once the upgrade is acknowledged.
func finalizeUpgrade(n *nemesis, order []int) {
	n.withDistantFollower(order[0], func(near, far *httpClient) {
		finalized := near.send(http.MethodPost, "/v1/upgrade/finalize", "")
		if finalized.Outcome != succeeded {
			return
		}
		write := far.sendWith(idempotencyKey(), http.MethodDelete, "/v1/kv/first", "")
		n.checked(upgrades, 1)
		if write.header.Get("Dbdb-Idempotency") == "ignored" {
			n.violate(upgrades, "a node ignored an idempotency key after the upgrade was finalized", finalized.op, write.op)
		}
	})
}
