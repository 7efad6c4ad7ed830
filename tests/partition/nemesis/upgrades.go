package nemesis

// This file checks the guarantee "upgrades": once the cluster's version has risen, the new features work on every node,
// even on a node that lags. Both checks raise the version at the leader, and at once use a new feature at a distant
// follower, which may not have applied the new version yet.

import (
	"fmt"
	"net/http"
	"time"

	"dbdb/kvstore"
	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/run"
	"dbdb/tests/simnet"
	"dbdb/tests/verdict"
)

// upgradePath is the key that both checks use.
const upgradePath = "/v1/kv/first"

// startsAtOldVersion reports whether a cluster begins with an upgrade still ahead. Zero stands for the newest version.
func startsAtOldVersion(w cluster.World) bool { return w.ClusterVersion != 0 }

// checkFirstTTL checks that the first key with a TTL raises an old cluster's version. It runs before the workloads
// start.
//
// It writes such a key at the leader, and renews the key at a distant follower.
//
// It expects the follower not to deny that the key exists, and the leader to report a version that has TTLs.
func (n *Nemesis) checkFirstTTL() {
	n.awaitFreshConnections()
	follower := (n.leader() + 1) % n.Size
	n.withDistantFollower(follower, func(atLeader, atFollower *run.HTTPClient) {
		write := atLeader.Send(http.MethodPut, upgradePath+"?ttl=60", "")
		if write.Outcome != history.Succeeded {
			return // Only an acknowledged write promises anything.
		}
		renewal := atFollower.Send(http.MethodPost, upgradePath+"?renew=true", "")

		n.Checked(history.Upgrades, 1)
		if renewal.Status == http.StatusNotFound {
			summary := "a node denied that the cluster's first key with a TTL exists"
			n.Violate(verdict.WrongResult, history.Upgrades, summary, write.Op, renewal.Op)
		}
		version := atLeader.Status().ClusterVersion
		if version < kvstore.TTLVersion {
			summary := fmt.Sprintf("a cluster of version %d stored a TTL, which its oldest nodes could not read", version)
			n.Violate(verdict.WrongResult, history.Upgrades, summary, write.Op)
		}
	})
}

// finalizeUpgrade is a drill (a scripted fault). It checks that every node deduplicates writes as soon as an upgrade is
// acknowledged.
//
// It finalizes the upgrade at the leader, and sends a write with an idempotency key to a distant follower.
//
// It expects the follower not to ignore the idempotency key.
func finalizeUpgrade(n *Nemesis, order []int) {
	follower := order[0]
	n.withDistantFollower(follower, func(atLeader, atFollower *run.HTTPClient) {
		finalized := atLeader.Send(http.MethodPost, "/v1/upgrade/finalize", "")
		if finalized.Outcome != history.Succeeded {
			return // Only an acknowledged upgrade promises anything.
		}
		write := atFollower.SendWith(run.IdempotencyKey(), http.MethodDelete, upgradePath, "")

		n.Checked(history.Upgrades, 1)
		if write.Header.Get("Dbdb-Idempotency") == "ignored" {
			summary := "a node ignored an idempotency key after the upgrade was finalized"
			n.Violate(verdict.WrongResult, history.Upgrades, summary, finalized.Op, write.Op)
		}
	})
}

// withDistantFollower calls check with a client of the leader, and a client of the follower. Meanwhile it delays the
// follower's links, so that the follower lags behind the leader.
func (n *Nemesis) withDistantFollower(follower int, check func(atLeader, atFollower *run.HTTPClient)) {
	atLeader := n.NewHTTPClient(history.Upgrades, "application", n.leader(), run.NodeTimeout)
	atFollower := n.NewHTTPClient(history.Upgrades, "application", follower, run.NodeTimeout)
	const oneWayDelay = 100 * time.Millisecond
	undo := n.slowDown(follower, simnet.Link{Delay: oneWayDelay})
	defer undo()
	check(atLeader, atFollower)
}
