package nemesis

// This file makes nodes compact their logs, so that a node that is away will need a snapshot when it returns. The
// nemesis does so by writing fillers, which are large values that no checker reads.

import (
	"net/http"
	"strings"
	"time"

	"dbdb/tests/partition/history"
	"dbdb/tests/partition/run"
)

const (
	// All fillers overwrite one key, so they grow the log but not the store.
	fillerKey  = "filler"
	fillerPath = "/v1/kv/" + fillerKey
	// retainedFillers is a little more than a node keeps of its log, counted in fillers.
	retainedFillers = 5
)

// compactLogs writes fillers until the given nodes have discarded the entries that they have now. In a world with slow
// links or disks, it only makes a compaction likely. It does nothing unless the nodes are a majority, because fewer
// nodes could not commit the fillers.
func (n *Nemesis) compactLogs(nodes []int) {
	if !n.isMajority(nodes) {
		return
	}
	via := nodes[0]
	if n.World.Slow {
		// Each filler needs a new WAL segment, so a series of fillers would make all other writes time out.
		n.writeOneLargeFiller(via)
		return
	}
	n.writeFillersUntilCompacted(via, nodes)
}

// writeOneLargeFiller writes a filler that is large enough to cause a snapshot. It does not wait for the snapshot.
func (n *Nemesis) writeOneLargeFiller(via int) {
	filler := strings.Repeat("x", n.World.SnapshotBytes)
	c := n.NewHTTPClient(noGuarantee, "filler", via, run.NodeTimeout)
	c.Send(http.MethodPut, fillerPath, filler)
}

// writeFillersUntilCompacted sends fillers to the node via, until each of the nodes has discarded all earlier entries.
//
// A node keeps some entries from before its snapshot. The earlier entries are therefore certain to be gone only once the
// node's snapshot includes retainedFillers fillers.
func (n *Nemesis) writeFillersUntilCompacted(via int, nodes []int) {
	c := n.newGoClient(via)
	defer c.Close()
	filler := strings.Repeat("x", n.World.FillerBytes())
	written := 0
	var neededIndex uint64 // the index of the last filler that the snapshots must include
	hasCompacted := func(node int) bool {
		return written >= retainedFillers && uint64(n.status(node).SnapshotIndex) >= neededIndex
	}
	writeFiller := func() {
		result, err := c.Set(n.Ctx, fillerKey, filler)
		if err != nil {
			return // Await tries again, and reports a violation if the writes keep failing.
		}
		written++
		if written == retainedFillers {
			neededIndex = result.Index
		}
	}
	for _, node := range nodes {
		n.Await(history.NodeName(node)+" compacts its log", func() bool {
			if hasCompacted(node) {
				return true
			}
			writeFiller()
			return false
		})
	}
}

// perhapsCompact usually writes a few fillers while a fault keeps some nodes away from a healthy majority. Unlike
// compactLogs, it does not require a compaction, because the fault may keep any node from the leader.
func (n *Nemesis) perhapsCompact() {
	isAnyAway := n.hasHealthyMajority() && len(n.healthyNodes()) < n.Size
	if !isAnyAway {
		return
	}
	hasDefaultLogSize := n.World.SnapshotBytes == 0
	if hasDefaultLogSize || n.World.Slow {
		return // A log of the default size needs far more data. In a slow world, fillers would hold up all other writes.
	}
	catchesUpFromLog := n.oneIn(3) // The absent nodes should not always need a snapshot.
	if catchesUpFromLog {
		return
	}
	const fillers = 2
	c := n.NewHTTPClient(noGuarantee, "filler", n.LastLeader(), time.Second)
	for range fillers {
		c.Send(http.MethodPut, fillerPath, strings.Repeat("x", n.World.FillerBytes()))
	}
}
