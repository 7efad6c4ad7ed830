package monitor

import (
	"io"
	"log/slog"

	"dbdb/kvstore/api"
	"dbdb/raft"

	"github.com/VictoriaMetrics/metrics"
)

const (
	// warnPercent is the share of the quota from which a node warns.
	warnPercent = 80
	// clearPercent ends the warning in the log. It is lower, so that a store at the threshold logs once.
	clearPercent = 75
)

// ClusterQuota returns the smallest quota that the voters last reported, and the name of that voter. It
// returns 0 if none has a quota, as in older releases.
func (mon *Monitor) ClusterQuota(info Info) (quota int64, owner string) {
	for _, m := range info.Configuration.Members {
		if q := mon.quotaOf(info, m.ID); m.Role == raft.Voter && q > 0 && (quota == 0 || q < quota) {
			quota, owner = q, m.Name()
		}
	}
	return quota, owner
}

func (mon *Monitor) quotaOf(info Info, id raft.NodeID) int64 {
	if id == info.ID {
		return mon.Quota
	}
	last, _ := mon.quotas.Load(id)
	quota, _ := last.(int64)
	return quota
}

// learnQuotas records a peer's quota. It also takes the peer's word for members that this node has not
// heard from, so that a restart does not forget the quota of a voter that is down.
func (mon *Monitor) learnQuotas(peer raft.NodeID, status api.StatusReply) {
	var own int64
	for _, m := range status.Members {
		if id := raft.NodeID(m.ID); id == peer {
			own = m.Quota
		} else if m.Quota > 0 {
			mon.quotas.LoadOrStore(id, m.Quota)
		}
	}
	mon.quotas.Store(peer, own)
}

func (mon *Monitor) storage(info Info) api.Storage {
	s := api.Storage{Size: mon.Store.Size()}
	s.Quota, s.LimitedBy = mon.ClusterQuota(info)
	s.Warning = s.Percent() >= warnPercent
	return s
}

// LogStorage logs when the store approaches its quota, and when it has room again. Only one goroutine may call it.
func (mon *Monitor) LogStorage(log *slog.Logger) {
	switch s := mon.storage(mon.Backend.Info()); {
	case s.Warning && !mon.warned:
		mon.warned = true
		log.Warn("the store is running out of room: " + s.String())
	case s.Percent() < clearPercent && mon.warned:
		mon.warned = false
		log.Info("the store has room again")
	}
}

// WriteStorageMetrics writes the store's size and quota in the Prometheus text format.
func (mon *Monitor) WriteStorageMetrics(w io.Writer) {
	s := mon.storage(mon.Backend.Info())
	var warning uint64
	if s.Warning {
		warning = 1
	}
	metrics.WriteGaugeUint64(w, "dbdb_size_bytes", uint64(s.Size))
	metrics.WriteGaugeUint64(w, "dbdb_quota_bytes", uint64(s.Quota))
	metrics.WriteGaugeUint64(w, "dbdb_quota_warning", warning)
}
