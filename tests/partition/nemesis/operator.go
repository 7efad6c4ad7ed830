package nemesis

// This file has the requests with which the nemesis inspects and steers the cluster. It uses the public API, as an
// operator would.

import (
	"net/http"
	"slices"
	"time"

	"dbdb/httpapi/client"
	"dbdb/kvstore/api"
	"dbdb/tests/partition/cluster"
	"dbdb/tests/partition/history"
	"dbdb/tests/partition/run"
)

const (
	// operatorTimeout is short, so that a paused or isolated node does not hold up the nemesis for long.
	operatorTimeout = 2 * time.Second
	// An HTTP client reports an unexpected status as a violation of its guarantee. With noGuarantee, it reports nothing.
	noGuarantee = ""
)

// status asks a node for its status. It returns the zero value if the node does not respond.
func (n *Nemesis) status(node int) api.StatusReply {
	n.operator.Node = node
	return n.operator.Status()
}

// guestStatus is like status, for a node that the nemesis has started outside the cluster.
func (n *Nemesis) guestStatus(guest *cluster.VirtualNode) api.StatusReply {
	c := n.NewHTTPClient(noGuarantee, "operator", firstNode, operatorTimeout)
	c.Addr = guest.Addr() // The address overrides the client's node.
	return c.Status()
}

// leader returns the node that leads the highest term. If no node claims to lead, it returns the first node, so that
// a fault always has a victim.
func (n *Nemesis) leader() int {
	leader := firstNode
	var leaderStatus api.StatusReply
	for node := range n.Size {
		st := n.status(node)
		if st.State == "leader" && st.Term > leaderStatus.Term {
			leader, leaderStatus = node, st
		}
	}
	return leader
}

// transferLeadership asks the node via to make successor the leader. The transfer may fail.
func (n *Nemesis) transferLeadership(via, successor int) {
	n.operator.Node = via
	n.operator.Send(http.MethodPost, "/v1/leader/transfer?to="+history.NodeName(successor), "")
}

// sendInBackground sends an operator's request to a node. The caller need not wait for the response.
func (n *Nemesis) sendInBackground(node int, method, path string) <-chan run.Response {
	n.note(node, "the operator sends "+method+" "+path)
	operator := n.NewHTTPClient(noGuarantee, "operator", node, operatorTimeout)
	response := make(chan run.Response, 1)
	n.backgroundRequests.Go(func() { response <- operator.Send(method, path, "") })
	return response
}

// newGoClient returns a Go client that tries the given node first. The client has none of the handicaps that a world may
// give the workloads' clients: it knows all nodes, retries for the usual time, and has a token that no fault revokes.
func (n *Nemesis) newGoClient(first int) *client.Client {
	return n.NewClient(first, &run.ClientLink{NoHandicaps: true})
}

// voterIDs returns the sorted IDs of the voters that a status lists.
func voterIDs(st api.StatusReply) []string {
	var ids []string
	for _, m := range st.Members {
		if m.Role == "voter" {
			ids = append(ids, m.ID)
		}
	}
	slices.Sort(ids)
	return ids
}
