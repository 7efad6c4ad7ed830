package server

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"dbdb/kvstore/cluster"
)

const (
	quorumPoll   = 250 * time.Millisecond
	quorumDelay  = 2 * time.Second // without a leader, before the first warning
	quorumRepeat = 5 * time.Second // between warnings
)

// monitorQuorum periodically logs why there is no working leader, so that a restarted node does not seem to
// hang. explainWait says which node's --election-timeout delays the election, or returns "".
func monitorQuorum(ctx context.Context, b cluster.Backend, explainWait func(cluster.Info) string, log *slog.Logger) {
	warnAt, logged := time.Now().Add(quorumDelay), ""
	for cluster.Pause(ctx, quorumPoll) {
		info, now := b.Info(), time.Now()
		wait := explainWait(info)
		hasWorkingLeader := info.Leader != "" && wait == ""
		switch {
		case hasWorkingLeader || info.RemovedAt != 0:
			warnAt = now.Add(quorumDelay)
		case !now.Before(warnAt):
			why := waitingFor(info, b, wait)
			// Every warning is repeated, except for the long message about a cluster that is still forming.
			if why != logged || why != info.Forming {
				log.Warn(why)
			}
			warnAt, logged = now.Add(quorumRepeat), why
		}
	}
}

// waitingFor returns the most specific reason why the node has no working leader. wait is the result of
// explainWait.
func waitingFor(info cluster.Info, b cluster.Backend, wait string) string {
	if info.Waits != "" {
		return info.Waits
	}
	if info.Forming != "" {
		return info.Forming
	}
	if len(info.Configuration.Members) == 0 {
		return "waiting for the leader to send the log: this node's log is empty (can the leader reach its Raft port? If it was removed meanwhile, start it with --join. " +
			"If dbdb recover --from was interrupted, repeat that command)"
	}
	have, voters, missing := cluster.Quorum(info, b.Reachable)
	switch {
	case have < info.Configuration.Quorum():
		return fmt.Sprintf("waiting for a quorum: have %d of %d voters, not reachable: %s", have, voters, missing)
	case wait != "":
		return "waiting for a leader: " + wait
	case missing != "":
		return fmt.Sprintf("waiting for a leader: have %d of %d voters, not reachable: %s", have, voters, missing)
	}
	return fmt.Sprintf("waiting for a leader: have %d of %d voters", have, voters)
}
