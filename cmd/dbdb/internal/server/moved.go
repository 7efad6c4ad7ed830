package server

import (
	"context"
	"encoding/json"
	"net"
	"time"

	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
	"dbdb/raft"
)

// This file lets members find each other after all of them have moved.
//
// A member that has moved announces its new address to the members that it calls. But if they have moved too, no call
// arrives, and no leader can be elected to record the new addresses. Only --peers has them. Copies of the data
// directories could list each other in the same way, so a node trusts that list only if --moved-from confirms its move.

// movedPoll is how often a node that has moved looks for the other members.
const movedPoll = 500 * time.Millisecond

// findMovedMembers tells the transport where --peers has the members. It returns when the cluster has recorded this
// node's move. The transport uses such an address only while the member's configured address is unreachable.
func (s *server) findMovedMembers(ctx context.Context, m *membership) {
	hint := time.AfterFunc(contactTimeout, func() {
		if m.node.Status().Leader == "" {
			s.log.Warn("this node has moved, and finds no leader: if the other nodes have moved too, list all new HTTP addresses in --peers")
		}
	})
	defer hint.Stop()
	for isRunning := true; isRunning; isRunning = cluster.Pause(ctx, movedPoll) {
		status := m.node.Status()
		self, _ := status.Configuration.Member(status.ID)
		if s.cfg.MovedFrom == "" || !isSameAddress(s.cfg.MovedFrom, self.RaftAddr) {
			return
		}
		if status.Leader != "" {
			continue
		}
		for _, addr := range s.ownNodes(ctx, s.cfg.Peers) {
			if id, raftAddr, found := s.probe.listeningMember(ctx, addr); found {
				m.peers.Moved(id, raftAddr)
			}
		}
	}
}

// listeningMember returns the ID of the member at an HTTP address, and its Raft port on the same host.
func (r prober) listeningMember(ctx context.Context, addr string) (id raft.NodeID, raftAddr string, found bool) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var i api.Invitation
	resp, err := r.Get(ctx, addr, "/join")
	if err != nil || json.Unmarshal(resp.Body, &i) != nil || i.RaftPort == 0 {
		return "", "", false
	}
	host, _, _ := net.SplitHostPort(addr)
	return raft.NodeID(i.ID), hostPort(host, i.RaftPort), true
}
