package client

import (
	"context"
	"encoding/json"
	"slices"

	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
)

// learnNodes looks for the other nodes: neither a command nor the wait for its lock must end because one stops.
func (h *holder) learnNodes(ctx context.Context) {
	if h.found != nil {
		return
	}
	reply := h.membersAt(ctx, h.target)
	if reply.Cluster == "" {
		return
	}
	h.found = make(chan string, len(reply.Members))
	for _, m := range reply.Members {
		if m.HTTPAddr != "" && !slices.Contains(h.nodes, m.HTTPAddr) {
			go h.awaitNode(ctx, m.HTTPAddr, reply.Cluster)
		}
	}
}

// awaitNode lets an address count once the same cluster answers there. From behind a proxy or a tunnel, it may
// lead nowhere, which costs the time for renewals, or to another cluster, where the lock is free.
func (h *holder) awaitNode(ctx context.Context, addr, id string) {
	for h.membersAt(ctx, addr).Cluster != id {
		if !cluster.Pause(ctx, h.ttl) {
			return
		}
	}
	h.found <- addr
}

// membersAt returns an empty reply if no node answers in the time that a renewal has.
func (h *holder) membersAt(ctx context.Context, addr string) (reply api.MembersReply) {
	ctx, cancel := context.WithTimeout(ctx, h.ttl/10)
	defer cancel()
	a, _ := h.access.Get(ctx, addr, "/v1/members")
	_ = json.Unmarshal(a.Body, &reply)
	return reply
}

// nextNode also knows the nodes that were found meanwhile.
func (h *holder) nextNode() {
	for len(h.found) > 0 {
		if addr := <-h.found; !slices.Contains(h.nodes, addr) {
			h.nodes = append(h.nodes, addr)
		}
	}
	h.client.nextNode()
}
