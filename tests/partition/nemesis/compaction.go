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

// compactLogs writes fillers until the given nodes have discarded the entries that they have now. It does nothing
// unless the nodes are a majority, because they could not commit the fillers.
func (n *Nemesis) compactLogs(nodes []int) {
	if !n.isMajority(nodes) {
		return
	}
	via := nodes[0]
	if n.World.Slow {
		// Each filler needs a new WAL segment. With slow links or disks, a series of fillers would make all other writes
		// time out. So the nemesis writes a single filler that is large enough for a snapshot, and does not await it.
		filler := strings.Repeat("x", n.World.SnapshotBytes)
		c := n.NewHTTPClient(noGuarantee, "filler", via, run.NodeTimeout)
		c.Send(http.MethodPut, fillerPath, filler)
		return
	}

	c := n.NewClient(via, &run.Link{NoHandicaps: true})
	defer c.Close()
	filler := strings.Repeat("x", n.World.FillerBytes())
	written := 0
	// A node keeps some entries from before its snapshot. So its snapshot must include retainedFillers fillers, before
	// the entries that precede the fillers are certain to be gone. goal is the index of the last such filler.
	var goal uint64
	hasCompacted := func(node int) bool {
		return written >= retainedFillers && uint64(n.status(node).SnapshotIndex) >= goal
	}
	writeFiller := func() {
		result, err := c.Set(n.Ctx, fillerKey, filler)
		if err != nil {
			return // Await tries again, and reports a violation if the writes keep failing.
		}
		written++
		if written == retainedFillers {
			goal = result.Index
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

// perhapsCompact often writes two fillers while a fault keeps some nodes away from a healthy majority. Unlike
// compactLogs, it does not require a compaction, because the fault may keep any node from the leader.
func (n *Nemesis) perhapsCompact() {
	isAnyAway := n.hasHealthyMajority() && len(n.healthyNodes()) < n.Size
	hasSmallLogs := n.World.SnapshotBytes != 0 // Zero means the default, which would need far more data.
	if !isAnyAway || !hasSmallLogs || n.World.Slow {
		return
	}
	if n.oneIn(3) {
		return // The absent nodes should sometimes catch up from the log instead.
	}
	c := n.NewHTTPClient(noGuarantee, "filler", n.LastLeader(), time.Second)
	for range 2 {
		c.Send(http.MethodPut, fillerPath, strings.Repeat("x", n.World.FillerBytes()))
	}
}
