package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"regexp"
	"time"

	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster/internal/monitor"
	"dbdb/raft"
)

// JoinRequest is how a node asks to become a member.
type JoinRequest struct {
	ID       string `json:"id"`       // the operator's --node-id
	Instance string `json:"instance"` // the random suffix of its data directory
	Cluster  string `json:"cluster"`  // of its data, or ""
	RaftAddr string `json:"raftAddr"` // host:port for the other members
	HTTPAddr string `json:"httpAddr"`
	// Moved asks only for new addresses. A member that was removed meanwhile must not return by itself.
	Moved bool `json:"moved,omitempty"`
}

// greetTimeout is how long a member may take to answer at an address: with a --cluster-key, a new connection
// needs three round trips, of 600 ms at most.
const greetTimeout = 2 * time.Second

// NodeID is the node's name in Raft.
func (j JoinRequest) NodeID() raft.NodeID { return raft.NewNodeID(j.ID, j.Instance) }

const (
	// NodeNamePattern is what a --node-id may be: it becomes a directory's name.
	NodeNamePattern = pattern(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`)
	instancePattern = pattern(`^[A-Za-z0-9]{1,32}$`)
	clusterPattern  = pattern(`^[0-9a-f]{0,64}$`)
)

// pattern is a regular expression that is compiled when it is used, which is rare. Otherwise
// every start of a client command would wait for it.
type pattern string

// MatchString reports whether s matches.
func (p pattern) MatchString(s string) bool { return regexp.MustCompile(string(p)).MatchString(s) }

// Message is the request as ClientRequest takes it.
func (j JoinRequest) Message() []byte { return message(joinCluster, JSON(j)) }

// Invite returns where a node can ask to become a member.
func (s *Server) Invite() (api.Invitation, error) {
	info := s.backend.Info()
	self, known := info.Configuration.Member(info.ID)
	switch {
	case info.Cluster == "":
		return api.Invitation{}, errNotMember
	case monitor.Removed(info):
		return api.Invitation{}, errRemoved
	case !known && info.Inviter != nil:
		// A forming cluster withholds its log, and may be waiting for the very node that asks.
		return *info.Inviter, nil
	case !known && info.Forming != "":
		return api.Invitation{}, api.NoLeader.Because("%s", info.Forming)
	case !known:
		return api.Invitation{}, api.NoLeader.Because("%s has joined, but has not heard from the leader yet", info.Name)
	}
	return api.Invitation{Cluster: info.Cluster, ID: string(self.ID), RaftAddr: self.RaftAddr}, nil
}

// RefuseOldJoin returns the error for a node of an earlier version, which asks over HTTP.
func (s *Server) RefuseOldJoin(from string) error {
	s.log.Warn("rejected a join from another version of dbdb: run the same dbdb on all nodes", "from", from)
	return api.OtherVersion.Because("%s runs another version of dbdb: run the same dbdb on all nodes", s.backend.Info().Name)
}

// join asks the leader to add a node, or to change its addresses. It returns a MembersReply.
func (s *Server) join(ctx context.Context, request []byte) ([]byte, error) {
	j, err := parseJoin(request)
	if err != nil {
		return nil, err
	}
	// Clusters never merge, and no data is overwritten silently (etcd#12227). Every member knows its
	// cluster, so this needs no leader.
	if ours := s.backend.Info().Cluster; ours != "" && j.Cluster != "" && j.Cluster != ours {
		return nil, api.OtherCluster.Because("%s", OtherCluster(j.ID, "./data/"+j.ID, j.Cluster, ours))
	}
	if old, taken := namesake(s.backend.Info(), j); taken {
		s.monitor.NoteLostData(old.ID)
	}
	members, err := s.atLeader(ctx, addServer, request)
	if errors.Is(err, raft.ErrNotLeader) {
		// If one of two voters lost its data and joins, there will never be a leader. "No
		// leader" would hide the reason.
		return nil, cmp.Or(s.refuseName(ctx, s.backend.Info(), j), err)
	}
	return members, err
}

// addServer is the leader's part.
func (s *Server) addServer(ctx context.Context, request []byte) (members []byte, err error) {
	j, err := parseJoin(request)
	if err != nil {
		return nil, err
	}
	// Joins take turns. Otherwise two nodes with one name or address could both pass the checks.
	err = s.joins.Acquire(ctx, 1)
	if err != nil {
		return nil, err
	}
	defer s.joins.Release(1)
	if err := s.refuseJoin(ctx, j); err != nil {
		return nil, err
	}
	m := raft.Member{ID: j.NodeID(), Role: raft.Learner, RaftAddr: j.RaftAddr, HTTPAddr: j.HTTPAddr}
	if err := s.backend.Node().AddLearner(ctx, m); err != nil {
		return nil, err
	}
	return JSON(repliedMembers(s.backend.Info())), nil
}

func parseJoin(body []byte) (j JoinRequest, err error) {
	if err := json.Unmarshal(body, &j); err != nil {
		return j, api.InvalidJoiner.Because("%v", err)
	}
	switch {
	case !NodeNamePattern.MatchString(j.ID):
		return j, api.InvalidJoiner.Because("id must match %s", NodeNamePattern)
	case !instancePattern.MatchString(j.Instance):
		return j, api.InvalidJoiner.Because("instance must match %s", instancePattern)
	case !clusterPattern.MatchString(j.Cluster):
		return j, api.InvalidJoiner.Because("cluster must match %s", clusterPattern)
	case ValidAddress(j.RaftAddr) != nil:
		return j, api.InvalidJoiner.Because("raftAddr must be host:port")
	case ValidAddress(j.HTTPAddr) != nil:
		return j, api.InvalidJoiner.Because("httpAddr must be host:port")
	}
	return j, nil
}

// OtherCluster is the message for a node that wants to join ours with data of theirs.
func OtherCluster(name, dir, theirs, ours string) string {
	return fmt.Sprintf("%s already belongs to cluster %s; delete %s to join %s", name, ShortCluster(theirs), dir, ShortCluster(ours))
}

// ShortCluster abbreviates a cluster id for people.
func ShortCluster(id string) string {
	if len(id) <= 4 {
		return id
	}
	return id[:4] + "…"
}

// refuseJoin is the leader's part of the identity rules.
func (s *Server) refuseJoin(ctx context.Context, j JoinRequest) error {
	info := s.backend.Info()
	if err := s.refuseName(ctx, info, j); err != nil {
		return err
	}
	member, comesBack := info.Configuration.Member(j.NodeID())
	if j.Moved && !comesBack {
		return raft.ErrUnknownMember
	}
	for _, m := range info.Configuration.Members {
		if m.ID == member.ID || m.RaftAddr != j.RaftAddr && m.HTTPAddr != j.HTTPAddr {
			continue
		}
		// Containers may exchange addresses. The other member will report its new one, unless
		// it still answers at the old one.
		if !comesBack || s.greet(ctx, m.ID, m.RaftAddr) == nil {
			return api.AddressTaken.Because("%s (%s) has the address of %s, which is a member: give %s other ports or another --advertise-host", j.ID, j.RaftAddr, m.Name(), j.ID)
		}
	}
	if comesBack {
		return s.refuseMove(ctx, member, j)
	}
	self, _ := info.Configuration.Member(info.ID)
	ours, _, _ := net.SplitHostPort(self.RaftAddr)
	host, _, _ := net.SplitHostPort(j.RaftAddr)
	if IsLoopback(ours) && !IsLoopback(host) {
		return api.LeaderUnreachable.Because("%s advertises %s, which %s (%s) cannot reach: restart %s with --advertise-host <name>",
			info.Name, self.RaftAddr, j.ID, host, info.Name)
	}
	if err := s.refuseWrongAddress(ctx, "", j); err != nil {
		return err
	}
	return s.refuseRisk(info, j)
}

// refuseRisk refuses a new member while voters are missing, if the cluster would then depend on
// it: should the new one fail too, no majority would be left, and none could remove it.
func (s *Server) refuseRisk(info Info, j JoinRequest) error {
	voters, missing := info.Configuration.Voters(), missingVoters(info, s.backend.Reachable)
	needed := (voters+1)/2 + 1
	if len(missing) == 0 || voters-len(missing) >= needed {
		return nil
	}
	return suggestRemoval(missing[0].Name(), api.WouldLoseQuorum.Because("with %s, %d of %d voters would have to be up; not reachable: %s. Start those nodes, or run:",
		j.ID, needed, voters+1, withAddresses(missing)))
}

// refuseMove lets a member return with a new address, unless it still answers at the old one.
// Then its directory was copied, and two processes would vote and acknowledge as one server.
// Only the ports are compared, because one machine has many names. A copy on another machine with
// the same port finds the other process when it starts.
//
// A voter must answer at the new address. Otherwise a wrong --advertise-host on a majority
// would stop the cluster. A learner may not know its cluster yet.
func (s *Server) refuseMove(ctx context.Context, m raft.Member, j JoinRequest) error {
	_, oldPort, _ := net.SplitHostPort(m.RaftAddr)
	_, newPort, _ := net.SplitHostPort(j.RaftAddr)
	if oldPort != newPort && s.greet(ctx, m.ID, m.RaftAddr) == nil {
		return api.UsedTwice.Because("%s is still running at %s: is its data directory used twice? Stop that process before starting the node at %s", j.ID, m.RaftAddr, j.RaftAddr)
	}
	if m.RaftAddr == j.RaftAddr {
		return nil
	}
	id := m.ID
	if m.Role != raft.Voter {
		id = ""
	}
	return s.refuseWrongAddress(ctx, id, j)
}

// refuseWrongAddress refuses a node that this leader cannot reach. It would wait for the log for ever.
func (s *Server) refuseWrongAddress(ctx context.Context, id raft.NodeID, j JoinRequest) error {
	if err := s.greet(ctx, id, j.RaftAddr); err != nil {
		return api.WrongAddress.Because("%s is unreachable at %s: is its --advertise-host correct? (%v)", j.ID, j.RaftAddr, err)
	}
	return nil
}

// greet returns nil if a member answers at an address. Without an id, anything may listen there.
func (s *Server) greet(ctx context.Context, id raft.NodeID, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, greetTimeout)
	defer cancel()
	if id != "" {
		return s.backend.Greet(ctx, id, addr)
	}
	if b, ok := s.backend.(addressProber); ok {
		return b.Connect(ctx, addr)
	}
	return nil
}

// refuseName refuses a node with a member's name but without its data. It has lost its vote,
// so as the same member it could vote twice in one term.
func (s *Server) refuseName(ctx context.Context, info Info, j JoinRequest) error {
	old, taken := namesake(info, j)
	if !taken {
		return nil
	}
	isRunning := old.ID == info.ID || s.greet(ctx, old.ID, old.RaftAddr) == nil
	if isRunning {
		return api.NameTaken.Because("%s is the name of a running member, at %s: give each node its own --node-id", j.ID, old.HTTPAddr)
	}
	advice := "Run:"
	have, voters, _ := Quorum(info, s.backend.Reachable)
	if have < info.Configuration.Quorum() {
		advice = fmt.Sprintf("Removing the old member requires a quorum, and %[1]s reaches %[2]d of %[3]d voters. "+
			"If too few voters still have their data, stop %[1]s and run dbdb recover on it. Otherwise start them, and then run:", info.Name, have, voters)
	}
	return suggestRemoval(j.ID, api.NameTaken.Because("%s is already a member with different data (was its directory deleted?). %s", j.ID, advice))
}

// namesake returns the member that has the joining node's name, but other data.
func namesake(info Info, j JoinRequest) (raft.Member, bool) {
	for _, m := range info.Configuration.Members {
		if m.Name() == j.ID && m.ID != j.NodeID() {
			return m, true
		}
	}
	return raft.Member{}, false
}
