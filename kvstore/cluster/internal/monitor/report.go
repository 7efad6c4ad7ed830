package monitor

import (
	"cmp"
	"fmt"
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
	c.Requests = slices.DeleteFunc(requests, func(r api.Requests) bool { return r.At == 0 })
	c.Events = mon.events(names)
	c.Summary = summaryOf(info, c.Leader, c.Nodes)
	return c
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

// summarize judges a cluster by its voters, as a node sees them.
func summarize(self, leader string, voters []api.NodeReport) api.Summary {
	quorum := len(voters)/2 + 1
	var reached, missing, down, refusing, behind []string
	for _, v := range voters {
		takesPart := v.Answers && v.Status.Cluster != "" // not if it lost its entries
		if takesPart && v.Name != self {
			reached = append(reached, v.Name)
		}
		switch {
		case v.Refused != "":
			missing, refusing = append(missing, v.Name), append(refusing, v.Name)
		case !takesPart:
			missing, down = append(missing, v.Name), append(down, v.Name)
		case v.Behind:
			behind = append(behind, v.Name)
		}
	}
	answering := len(voters) - len(missing)
	spare := answering - len(behind) - quorum // of nodes that may fail
	switch {
	case answering < quorum:
		others := "no other node"
		if len(reached) > 0 {
			others = "only " + joinNames(reached, "and")
		}
		advice := "Start " + choose(quorum-answering, down)
		if answering+len(down) < quorum {
			advice = withVerb(refusing, "runs, but refuses", "run, but refuse") + " it"
		}
		return api.Summary{Level: "bad", Text: fmt.Sprintf("The cluster does not serve: %s reaches %s, and %d of %d are needed. %s.",
			self, others, quorum, len(voters), advice)}
	case leader == "":
		return api.Summary{Level: "bad", Text: "The cluster does not serve: the nodes are electing a leader."}
	case spare < 0:
		return api.Summary{Level: "bad", Text: fmt.Sprintf("The cluster cannot write until %s caught up.", withVerb(behind, "has", "have"))}
	case slices.ContainsFunc(voters, func(v api.NodeReport) bool { return v.Name == leader && v.Status.CommitsStalled }):
		return api.Summary{Level: "bad", Text: "The cluster cannot write: commits are stalled at " + leader + ". Check the disks and the links between the nodes."}
	case spare == 0 && len(missing)+len(behind) > 0:
		return api.Summary{Level: "warning", Text: "The cluster serves. No other node may fail until " + recovery(missing, behind) + "."}
	case len(voters) == 1:
		return api.Summary{Level: "warning", Text: "The cluster serves. It has only one node, which must not fail."}
	case spare == 0:
		return api.Summary{Level: "warning", Text: fmt.Sprintf("The cluster serves. No node may fail: %d of %d must be up.", quorum, len(voters))}
	case len(missing)+len(behind) > 0:
		return api.Summary{Level: "good", Text: fmt.Sprintf("The cluster serves. %s may fail before %s.", count(spare, "other node"), recovery(missing, behind))}
	}
	return api.Summary{Level: "good", Text: fmt.Sprintf("The cluster serves. %s may fail.", count(spare, "node"))}
}

// recovery is what the operator waits for: "node2 is back and node3 has caught up".
func recovery(missing, behind []string) string {
	var parts []string
	if len(missing) > 0 {
		parts = append(parts, withVerb(missing, "is", "are")+" back")
	}
	if len(behind) > 0 {
		parts = append(parts, withVerb(behind, "has", "have")+" caught up")
	}
	return strings.Join(parts, " and ")
}

// withVerb is "node2 has" or "node2 and node3 have".
func withVerb(names []string, one, many string) string {
	if len(names) == 1 {
		return names[0] + " " + one
	}
	return joinNames(names, "and") + " " + many
}

// choose names nodes of which some are enough: "node2 or node3", "2 of node3, node4 and node5".
func choose(enough int, names []string) string {
	switch enough {
	case len(names):
		return joinNames(names, "and")
	case 1:
		return joinNames(names, "or")
	}
	return fmt.Sprintf("%d of %s", enough, joinNames(names, "and"))
}

func joinNames(names []string, last string) string {
	n := len(names) - 1
	if n < 1 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:n], ", ") + " " + last + " " + names[n]
}

// count begins a sentence: "One node", "Two nodes".
func count(n int, noun string) string {
	numbers := []string{"No", "One", "Two", "Three", "Four", "Five"}
	word := fmt.Sprint(n)
	if n < len(numbers) {
		word = numbers[n]
	}
	if n > 1 {
		noun += "s"
	}
	return word + " " + noun
}

// summaryOf judges the cluster, or says what this node waits for.
func summaryOf(info Info, leader string, nodes []api.NodeReport) api.Summary {
	switch {
	case info.Cluster == "":
		return api.Summary{Level: "bad", Text: info.Name + " belongs to no cluster yet: " + info.Waits}
	case Removed(info):
		return api.Summary{Level: "bad", Text: info.Removal() + ". Ask another node about the cluster."}
	case len(nodes) == 0:
		return api.Summary{Level: "bad", Text: info.Name + " waits for the leader to send the log."}
	}
	for _, n := range nodes {
		if n.Answers && n.Status.SplitBrain != "" {
			return api.Summary{Level: "bad", Text: "Split brain: " + n.Status.SplitBrain + ". Stop the nodes of the wrong cluster, or correct --peers."}
		}
	}
	voters := slices.DeleteFunc(slices.Clone(nodes), func(n api.NodeReport) bool { return n.Role != raft.Voter.String() || n.Leaving })
	return summarize(info.Name, leader, voters)
}
