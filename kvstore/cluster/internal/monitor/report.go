package monitor

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster/history"
	"dbdb/raft"
)

// stateDown marks the seconds for which a node has no sample.
const stateDown = "down"

const (
	// reportDelay is how many seconds pass until all nodes have told what they did.
	reportDelay = 2
	// historySeconds is how much of the history a report has.
	historySeconds = history.Length - reportDelay
	// MaxEvents is how many transitions of Raft a report has, and how many other events.
	MaxEvents = 100
	// duplicateWindow is the time within which several nodes log the same event.
	duplicateWindow = 10 * time.Second
)

// Report describes the cluster from memory: nodes that are down or hang delay nothing.
func (mon *Monitor) Report() api.ClusterReply {
	info := mon.Backend.Info()
	status := mon.Status(info)
	to := time.Now().Unix() - reportDelay
	c := api.ClusterReply{
		Name: info.Name, Cluster: info.Cluster, Keys: mon.Store.Len(),
		From: to - historySeconds + 1, To: to,
		Nodes: mon.nodeReports(info, status), StatusReply: status,
	}
	if info.Leader != "" && info.LeaderContact <= leaderSilence {
		c.Leader, c.Term = info.Leader.Name(), info.Term
	}
	names, requests := []string{info.Name}, make([]api.Requests, historySeconds)
	for k := range c.Nodes {
		n := &c.Nodes[k]
		if n.Name != info.Name {
			names = append(names, n.Name)
		}
		if leads(n) && n.Status.Term > c.Term {
			c.Leader, c.Term = n.Name, n.Status.Term
		}
		part := mon.History.Part(n.Name, time.Time{})
		addRequests(requests, part.Seconds, c.From)
		existed := len(part.Events) > 0 && part.Events[0].At < c.From*1e6
		n.Lane = lane(part.Seconds, c.From, c.To, existed)
		if len(part.Seconds) > 0 {
			last := part.Seconds[len(part.Seconds)-1]
			n.Seen, n.SyncTime = last.At, last.SyncTime
		}
	}
	// A node may have answered last before it knew the leader.
	for k := range c.Nodes {
		switch n := &c.Nodes[k]; {
		case c.Leader == "" || !n.Answers:
		case n.Name == c.Leader:
			n.Status.State = raft.Leader.String()
		case leads(n):
			n.Status.State = raft.Follower.String()
		}
	}
	refreshLeaderLog(c.Nodes, c.Leader, c.Term)
	c.Requests = slices.DeleteFunc(requests, func(r api.Requests) bool { return r.At == 0 })
	c.Events = mon.events(names)
	c.Summary = withStorage(summaryOf(info, c.Leader, c.Nodes), *status.Storage)
	c.Summary = withCertificates(c.Summary, c.Nodes)
	return c
}

// refreshLeaderLog brings the leader's sample up to date with newer samples of its followers. They got
// their entries from the leader, so its log is at least as long.
func refreshLeaderLog(nodes []api.NodeReport, leader string, term raft.Term) {
	k := slices.IndexFunc(nodes, func(n api.NodeReport) bool { return n.Name == leader })
	if k < 0 || !nodes[k].Answers {
		return
	}
	status := &nodes[k].Status
	for _, n := range nodes {
		if n.Answers && n.Status.Leader == leader && n.Status.Term == term {
			status.LastIndex = max(status.LastIndex, n.Status.LastIndex)
			status.CommitIndex = max(status.CommitIndex, n.Status.CommitIndex)
		}
	}
}

// leads reports whether a node is a leader that answers.
func leads(n *api.NodeReport) bool { return n.Answers && n.Status.State == raft.Leader.String() }

// nodeReports combines this node's own status with the latest observations of its peers.
func (mon *Monitor) nodeReports(info Info, own api.StatusReply) []api.NodeReport {
	nodes, matched := []api.NodeReport{}, map[string]bool{}
	var leader observation
	for _, m := range Members(info) {
		o := mon.observed(m.Name)
		if m.Name == info.Name {
			o.responding, o.status = true, own
		}
		n := api.NodeReport{Member: m, Answers: o.responding, Status: o.status, Lane: []api.Span{}}
		if leads(&n) && n.Status.Term >= leader.status.Term {
			leader = o
		}
		if b, ok := mon.Backend.(interface{ Refusal(raft.NodeID) string }); ok && !n.Answers {
			n.Refused = b.Refusal(raft.NodeID(m.ID))
		}
		n.LostData = mon.hasLostData(n)
		nodes = append(nodes, n)
	}
	for _, m := range leader.status.Members {
		matched[m.ID] = m.MatchIndex == nil || *m.MatchIndex >= leader.committed
	}
	for k := range nodes {
		n := &nodes[k]
		n.Behind = n.Status.CatchingUp != nil || leader.status.Name != "" && !matched[n.ID]
	}
	return nodes
}

// lane merges consecutive samples with the same state into spans. One missing sample is only late.
// A node that existed before its first sample was down until then.
func lane(seconds []history.Second, from, to int64, existed bool) []api.Span {
	spans := []api.Span{}
	add := func(next api.Span) {
		if n := len(spans) - 1; n >= 0 && spans[n].State == next.State && spans[n].Term == next.Term {
			spans[n].To = next.To
		} else {
			spans = append(spans, next)
		}
	}
	last := from - 1
	missing := func(until int64) {
		switch n := len(spans); {
		case until-last > 2 && (n > 0 || existed):
			add(api.Span{From: last + 1, To: until - 1, State: stateDown})
		case n > 0:
			spans[n-1].To = until - 1
		}
	}
	for _, s := range seconds {
		if s.At >= from && s.At <= to {
			missing(s.At)
			add(api.Span{From: s.At, To: s.At, State: s.State, Term: s.Term})
			last = s.At
		}
	}
	missing(to + 1)
	return spans
}

// addRequests adds one node's samples to the totals. The largest P99 of any node bounds the overall P99.
func addRequests(all []api.Requests, seconds []history.Second, from int64) {
	for _, s := range seconds {
		if k := s.At - from; k >= 0 && k < historySeconds && s.Writes+s.Reads+s.Failed > 0 {
			r := &all[k]
			r.At, r.Writes, r.Reads, r.Failed = s.At, r.Writes+s.Writes, r.Reads+s.Reads, r.Failed+s.Failed
			r.WriteTime, r.ReadTime = max(r.WriteTime, s.WriteTime), max(r.ReadTime, s.ReadTime)
		}
	}
}

// events returns all nodes' events, newest first. An event that several nodes logged appears once.
func (mon *Monitor) events(nodes []string) []api.NodeEvent {
	all := []api.NodeEvent{}
	for _, name := range nodes {
		for _, e := range mon.History.Part(name, time.Time{}).Events {
			if first, _, _ := strings.Cut(e.Text, " "); !slices.Contains(nodes, strings.TrimSuffix(first, ",")) {
				e.Text = name + ": " + e.Text
			}
			all = append(all, api.NodeEvent{Node: name, Event: e})
		}
	}
	slices.SortStableFunc(all, func(a, b api.NodeEvent) int { return cmp.Compare(a.At, b.At) })
	seen := map[string]api.NodeEvent{}
	all = slices.DeleteFunc(all, func(e api.NodeEvent) bool {
		before, again := seen[e.Text]
		seen[e.Text] = e
		apart := e.At - before.At // of the same node: whole seconds, if only its clock was corrected
		return again && apart < duplicateWindow.Microseconds() && (e.Node != before.Node || apart%1e6 == 0)
	})
	all = history.Newest(all, MaxEvents)
	slices.Reverse(all)
	return all
}
