package explore

import (
	"slices"

	"dbdb/raft"
)

// This file defines a state of the whole cluster, and builds the state in which every search starts.

// maxInFlight is the highest Level.InFlight that a cluster has room for.
const maxInFlight = 2

// cluster is a state of the whole cluster. A search stores millions of states, so a state holds only
// handles, which are indexes into the explorer's tables (intern.go). An assignment copies a whole state.
type cluster struct {
	servers [maxServers]handle // in the order of ids; the slots beyond the level's servers hold none
	// messages holds the messages in flight. The array is sorted, so that the same messages always give
	// the same array. Its free slots, which hold the handle none (0), therefore come first.
	messages [maxInFlight]handle
	history  handle // the facts about the past that the checks need (properties.go)

	// These fields count the crashes and membership changes so far, which the level limits.
	crashes, changes uint8
}

// hasRoom reports whether fewer than limit messages are in flight. The messages fill the array from its
// end, so it suffices to look at the slot that is limit places from the end.
func (c *cluster) hasRoom(limit int) bool { return c.messages[maxInFlight-limit] == none }

func (c *cluster) addMessage(m handle) { c.replaceMessage(none, m) }

func (c *cluster) removeMessage(m handle) { c.replaceMessage(m, none) }

// replaceMessage replaces one message, and keeps the array sorted. It does nothing if old is not in the array.
func (c *cluster) replaceMessage(old, replacement handle) {
	k := slices.Index(c.messages[:], old)
	if k >= 0 {
		c.messages[k] = replacement
		slices.Sort(c.messages[:])
	}
}

// initialState returns a cluster that has just been bootstrapped. Each voter is in term 1, and its log
// holds only the initial configuration. A spare has an empty disk.
func (x *explorer) initialState() cluster {
	var members raft.Configuration
	for _, id := range ids[:x.level.Voters] {
		members.Members = append(members.Members, raft.Member{ID: id, Role: raft.Voter})
	}
	var c cluster
	for index := range x.level.servers() {
		s := &server{}
		if index < x.level.Voters {
			first := raft.Entry{Index: 1, Term: 1, Kind: raft.EntryConfiguration, Data: members.Encode()}
			s.disk = raft.Restored{Term: 1, Entries: []raft.Entry{first}}
		}
		s.core = raft.New(x.level.config(index), s.disk)
		s.readCore()
		c.servers[index] = x.internServer(s)
	}
	noLeaders := make([]raft.NodeID, x.level.Terms+1) // The slice is indexed by term.
	c.history = x.internHistory(&history{leaders: noLeaders})
	return c
}
