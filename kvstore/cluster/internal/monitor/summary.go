package monitor

import (
	"fmt"
	"slices"
	"strings"

	"dbdb/kvstore/api"
	"dbdb/raft"
)

// summarize judges a cluster by its voters, as a node sees them.
func summarize(self, leader string, voters []api.NodeReport) api.Summary {
	quorum := len(voters)/2 + 1
	var missing, behind []string
	for _, v := range voters {
		switch {
		case !v.Answers || v.LostData:
			missing = append(missing, v.Name)
		case v.Behind:
			behind = append(behind, v.Name)
		}
	}
	answering := len(voters) - len(missing)
	spare := answering - len(behind) - quorum // of nodes that may fail
	switch {
	case spare < 0 && len(missing) > 0 && leader != self && leaderHasQuorum(leader, voters):
		return api.Summary{Level: "warning", Text: fmt.Sprintf("The cluster serves, but %s cannot reach %s.", self, joinNames(missing, "and"))}
	case answering < quorum:
		return api.Summary{Level: "bad", Text: withoutQuorum(self, voters)}
	case leader == "":
		return api.Summary{Level: "bad", Text: withoutLeader(self, voters)}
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

// withoutQuorum describes a node that reaches too few voters. It cannot tell whether the others are down, or
// serve without it.
func withoutQuorum(self string, voters []api.NodeReport) string {
	quorum := len(voters)/2 + 1
	var reached, lost, refusing, silent []string
	needed := quorum // of the voters that do not answer
	for _, v := range voters {
		switch {
		case v.LostData:
			lost = append(lost, v.Name)
		case v.Refused != "":
			refusing = append(refusing, v.Name)
		case !v.Answers:
			silent = append(silent, v.Name)
		case v.Name == self:
			needed--
		default:
			needed--
			reached = append(reached, v.Name)
		}
	}
	withoutData := withVerb(lost, "runs without its data", "run without their data")
	if len(voters)-len(lost) < quorum {
		return fmt.Sprintf("The cluster does not serve: %s, and %d of %d are needed. If that data is gone, stop %s and run dbdb recover on it.",
			withoutData, quorum, len(voters), self)
	}
	others := "no other node"
	if len(reached) > 0 {
		others = "only " + joinNames(reached, "and")
	}
	text := fmt.Sprintf("This node is cut off: %s reaches %s, and %d of %d are needed.", self, others, quorum, len(voters))
	if len(lost) > 0 {
		text += " " + withoutData + "."
	}
	if len(silent) < needed {
		return text + " " + withVerb(refusing, "runs, but refuses", "run, but refuse") + " it."
	}
	return fmt.Sprintf("%s If %s down, start %s; otherwise check the network.", text, withVerb(silent, "is", "are"), choose(needed, silent))
}

// withoutLeader describes a node that reaches a quorum, but no leader. Another voter may still reach one.
func withoutLeader(self string, voters []api.NodeReport) string {
	for _, v := range voters {
		if v.Answers && v.Name != self && v.Status.Ready && v.Status.Leader != self {
			return fmt.Sprintf("This node is cut off from the leader: %s reaches none, but %s last reported %s.", self, v.Name, v.Status.Leader)
		}
	}
	return "The cluster does not serve: the nodes are electing a leader."
}

// leaderHasQuorum reports whether the leader says that it can commit. In a partial partition, it reaches
// voters that this node does not.
func leaderHasQuorum(leader string, voters []api.NodeReport) bool {
	k := slices.IndexFunc(voters, func(v api.NodeReport) bool { return v.Name == leader })
	if k < 0 || !voters[k].Answers || voters[k].Status.CommitsStalled {
		return false
	}
	current := 0
	for _, m := range voters[k].Status.Members {
		if m.Reachable != nil && *m.Reachable && slices.ContainsFunc(voters, func(v api.NodeReport) bool { return v.ID == m.ID && !v.Behind }) {
			current++
		}
	}
	return current > len(voters)/2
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
	case info.Forming != "":
		return api.Summary{Level: "bad", Text: "The cluster has not formed: " + info.Forming + "."}
	case len(nodes) == 0:
		return api.Summary{Level: "bad", Text: info.Name + " waits for the leader to send the log."}
	}
	for _, n := range nodes {
		if n.Answers && n.Status.SplitBrain != "" {
			return api.Summary{Level: "bad", Text: "Split brain: " + n.Status.SplitBrain + "; stop the nodes of the wrong cluster, or correct --peers."}
		}
	}
	voters := slices.DeleteFunc(slices.Clone(nodes), func(n api.NodeReport) bool { return n.Role != raft.Voter.String() || n.Leaving })
	return summarize(info.Name, leader, voters)
}

// withStorage adds the quota warning to the summary of an available cluster.
func withStorage(summary api.Summary, s api.Storage) api.Summary {
	if !s.Warning || summary.Level == "bad" {
		return summary
	}
	return api.Summary{Level: "warning", Text: fmt.Sprintf("%s The store is at %d%% of its quota.", summary.Text, s.Percent())}
}
