package monitor

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster/history"
)

// This file turns the history into a report's timeline, which has the states of each node, the
// cluster's requests per second, and the events.

const (
	// MaxEvents is how many Raft events a report has at most. Other events have a separate limit of
	// the same size.
	MaxEvents = 100
	// duplicateWindow is the time within which two events with the same text may be one event.
	duplicateWindow = 10 * time.Second
	// stateDown is the state of a node during the seconds for which it has no sample.
	stateDown = "down"
)

// addTimeline adds the history of a report's nodes to the report.
func (mon *Monitor) addTimeline(report *api.ClusterReply) {
	names := []string{report.Name} // this node has events even before it is a member
	requests := make([]api.Requests, historySeconds)
	for k := range report.Nodes {
		n := &report.Nodes[k]
		if n.Name != report.Name {
			names = append(names, n.Name)
		}
		part := mon.History.Part(n.Name, time.Time{})
		addRequests(requests, part.Seconds, report.From)
		existed := len(part.Events) > 0 && part.Events[0].At < report.From*1e6
		n.Lane = lane(part.Seconds, report.From, report.To, existed)
		if len(part.Seconds) > 0 {
			latest := part.Seconds[len(part.Seconds)-1]
			n.Seen = latest.At
			n.SyncTime = latest.SyncTime
		}
	}
	// The report omits the seconds without requests.
	report.Requests = slices.DeleteFunc(requests, func(r api.Requests) bool { return r.At == 0 })
	report.Events = mon.events(names)
}

// lane returns a node's row of the timeline, in which consecutive samples with the same state and
// term form one span. existed says whether the node existed before the second from. If it did, it
// counts as down until its first sample.
func lane(samples []history.Second, from, to int64, existed bool) []api.Span {
	spans := []api.Span{}
	previous := from - 1 // the time of the previous sample
	for _, s := range samples {
		if s.At < from || s.At > to {
			continue
		}
		spans = fillGap(spans, previous+1, s.At-1, existed)
		spans = appendSpan(spans, api.Span{From: s.At, To: s.At, State: s.State, Term: s.Term})
		previous = s.At
	}
	return fillGap(spans, previous+1, to, existed)
}

// fillGap covers the seconds from first to last, which have no samples. If two or more samples are
// missing, the node was down. A single missing sample was probably just late, so the previous span
// is extended instead.
func fillGap(spans []api.Span, first, last int64, existed bool) []api.Span {
	missing := last - first + 1
	if missing >= 2 && (len(spans) > 0 || existed) {
		return appendSpan(spans, api.Span{From: first, To: last, State: stateDown})
	}
	if len(spans) > 0 {
		spans[len(spans)-1].To = last
	}
	return spans
}

// appendSpan appends next, or merges it into the last span if both have the same state and term.
func appendSpan(spans []api.Span, next api.Span) []api.Span {
	if len(spans) > 0 {
		last := &spans[len(spans)-1]
		if last.State == next.State && last.Term == next.Term {
			last.To = next.To
			return spans
		}
	}
	return append(spans, next)
}

// addRequests adds one node's samples to the cluster's totals. totals[0] is for the second from.
// Percentiles cannot be added, but the largest P99 of any node is an upper bound on the cluster's.
func addRequests(totals []api.Requests, samples []history.Second, from int64) {
	for _, s := range samples {
		k := s.At - from
		if k < 0 || k >= historySeconds || s.Writes+s.Reads+s.Failed == 0 {
			continue
		}
		total := &totals[k]
		total.At = s.At
		total.Writes += s.Writes
		total.Reads += s.Reads
		total.Failed += s.Failed
		total.WriteTime = max(total.WriteTime, s.WriteTime)
		total.ReadTime = max(total.ReadTime, s.ReadTime)
	}
}

// events returns the latest events of the named nodes, newest first.
func (mon *Monitor) events(names []string) []api.NodeEvent {
	all := []api.NodeEvent{}
	for _, name := range names {
		for _, e := range mon.History.Part(name, time.Time{}).Events {
			// A text that does not start with a node's name gets the name of the node that logged it.
			firstWord, _, _ := strings.Cut(e.Text, " ")
			if !slices.Contains(names, strings.TrimSuffix(firstWord, ",")) {
				e.Text = name + ": " + e.Text
			}
			all = append(all, api.NodeEvent{Node: name, Event: e})
		}
	}
	slices.SortStableFunc(all, func(a, b api.NodeEvent) int { return cmp.Compare(a.At, b.At) })
	all = dropDuplicates(all)
	all = history.Newest(all, MaxEvents)
	slices.Reverse(all)
	return all
}

// dropDuplicates keeps only the first copy of each event. The events must be sorted oldest first.
//
// Copies arise in two ways. Several nodes may log the same event. Or this node may have fetched a
// peer's event twice with different clock shifts, and then the copies are whole seconds apart.
func dropDuplicates(events []api.NodeEvent) []api.NodeEvent {
	latest := map[string]api.NodeEvent{} // by text
	return slices.DeleteFunc(events, func(e api.NodeEvent) bool {
		previous, found := latest[e.Text]
		latest[e.Text] = e
		microsApart := e.At - previous.At
		if !found || microsApart >= duplicateWindow.Microseconds() {
			return false
		}
		return e.Node != previous.Node || microsApart%1e6 == 0
	})
}
