package server

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
	"dbdb/raft"
)

// attendance is what the founder of a forming cluster knows about one address of --peers.
type attendance struct {
	member   raft.NodeID // set if the node has joined and is running
	absence  string      // otherwise, why not
	lastSaid string      // the node's last explanation, which outlasts a node that gives up and exits
}

// awaitMajority polls the listed nodes until the formation ends, and reports who is missing. It returns
// majorityJoined if the founder must promote them.
func (s *server) awaitMajority(ctx context.Context, f *formation) error {
	roll := make([]attendance, len(f.peers))
	begin, logged := time.Now(), ""
	for {
		var polls sync.WaitGroup
		for k, addr := range f.peers {
			polls.Go(func() { roll[k] = s.callPeer(ctx, addr, roll[k].lastSaid) })
		}
		polls.Wait()
		if f.ended.Load() || ctx.Err() != nil {
			return nil
		}
		joined, missing := f.tally(roll)
		if !f.raftPromotes() && 1+len(joined) >= f.majority() {
			s.log.Info("a majority of --peers has joined, and becomes the voters")
			return majorityJoined{joined}
		}
		why := f.describe(s.cfg.NodeID, missing)
		f.why.Store(&why)
		if why != logged && time.Since(begin) > quorumDelay { // nodes that start together need no warning
			s.log.Warn(why)
			logged = why
		}
		cluster.Pause(ctx, min(time.Since(begin)+time.Millisecond, minBackoff))
	}
}

// tally records the members that answered a roll call, and returns them and the reasons of the others.
func (f *formation) tally(roll []attendance) (joined []raft.NodeID, missing []string) {
	for k, a := range roll {
		switch {
		case a.member == "":
			missing = append(missing, a.absence)
		case slices.Contains(joined, a.member):
			missing = append(missing, f.peers[k]+" is a second address of "+a.member.Name())
		default:
			joined = append(joined, a.member)
			f.listed.Store(a.member, true)
		}
	}
	return joined, missing
}

// describe says what the founder waits for.
func (f *formation) describe(founder string, missing []string) string {
	text := fmt.Sprintf("%s accepts no writes until %d of the %d nodes in --peers are voters", founder, f.majority(), f.size())
	if len(missing) > 0 {
		text += ". Missing: " + strings.Join(missing, "; ")
	}
	return text
}

// callPeer finds out whether the node at a listed address has joined, or why it has not.
func (s *server) callPeer(ctx context.Context, addr, lastSaid string) attendance {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	st, err := s.probe.status(ctx, addr)
	info := s.backend.Info()
	member, isMember := info.Configuration.Member(raft.NodeID(st.ID))
	switch {
	case err != nil:
		return attendance{absence: err.Error(), lastSaid: lastSaid}
	case st.Name == "" && lastSaid != "":
		return attendance{absence: addr + " is unreachable (it last said: " + lastSaid + ")", lastSaid: lastSaid}
	case st.Name == "":
		return attendance{absence: addr + " is unreachable"}
	case st.Cluster == "":
		said := s.probe.waitsFor(ctx, addr)
		return attendance{absence: addr + " has not joined (" + said + ")", lastSaid: said}
	case st.Cluster != info.Cluster:
		return attendance{absence: addr + " is in another cluster, " + cluster.ShortCluster(st.Cluster)}
	case !isMember:
		return attendance{absence: addr + " was removed: restart it"}
	case member.ID == info.ID:
		return attendance{absence: addr + " is a second address of " + info.Name}
	}
	err = s.backend.Greet(ctx, member.ID, member.RaftAddr)
	if err != nil {
		return attendance{absence: fmt.Sprintf("%s does not respond at its Raft address %s (%v)", addr, member.RaftAddr, err)}
	}
	return attendance{member: member.ID}
}

// waitsFor returns why a node has no cluster. Every release says that when it is asked for an invitation.
func (r prober) waitsFor(ctx context.Context, addr string) string {
	resp, _ := r.Get(ctx, addr, "/join")
	problem, _ := resp.Problem()
	if problem.Code != api.NotMember.Code {
		return "see its log"
	}
	return problem.Detail
}

// relayFormation lets a node without a log say why the founder withholds it.
func (s *server) relayFormation(ctx context.Context) {
	addrs := slices.Concat(s.cfg.Peers, s.cfg.Join)
	for cluster.Pause(ctx, time.Second) {
		info := s.backend.Info()
		if len(info.Configuration.Members) > 0 {
			return
		}
		why := ""
		for _, peer := range s.probePeers(ctx, addrs) {
			if peer.Cluster == info.Cluster && peer.Forming != "" {
				why = peer.Forming
			}
		}
		s.backend.relayed.Store(&why)
	}
}
