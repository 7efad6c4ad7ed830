package raft

import (
	"encoding/binary"
	"slices"
	"strings"
)

// Role tells whether a member votes.
type Role uint8

const (
	// Learner receives the log, but does not count in majorities (thesis §4.2.1).
	Learner Role = iota
	// Voter counts in elections and for commitment.
	Voter
)

func (r Role) String() string { return [...]string{"learner", "voter"}[r] }

// Member is one server of a configuration.
type Member struct {
	ID       NodeID
	Role     Role
	RaftAddr string // host:port of its Raft port
	HTTPAddr string // host:port of its HTTP API
}

// Name returns the operator's name for the member.
func (m Member) Name() string { return m.ID.Name() }

// Configuration is the set of servers in the cluster (§6), sorted by ID. It is immutable: a
// change makes a new one.
type Configuration struct {
	Members []Member
	// Version is that of the cluster: what all members understand. See RaiseVersion.
	Version uint64
}

// Member returns the member with an ID.
func (c Configuration) Member(id NodeID) (Member, bool) {
	for _, m := range c.Members {
		if m.ID == id {
			return m, true
		}
	}
	return Member{}, false
}

// IsVoter reports whether id is a voter.
func (c Configuration) IsVoter(id NodeID) bool {
	m, ok := c.Member(id)
	return ok && m.Role == Voter
}

// Voters returns the number of voters.
func (c Configuration) Voters() int {
	n := 0
	for _, m := range c.Members {
		if m.Role == Voter {
			n++
		}
	}
	return n
}

// Quorum returns the size of a majority of the voters. Any two majorities share a voter
// (hashicorp/raft 163a55f).
func (c Configuration) Quorum() int { return c.Voters()/2 + 1 }

// majority reports whether yes holds for a majority of the voters.
func (c Configuration) majority(yes func(voter NodeID) bool) bool {
	n := 0
	for _, m := range c.Members {
		if m.Role == Voter && yes(m.ID) {
			n++
		}
	}
	return n >= c.Quorum()
}

// with returns a configuration that has m, instead of a member with the same ID.
func (c Configuration) with(m Member) Configuration {
	members := slices.DeleteFunc(slices.Clone(c.Members), func(o Member) bool { return o.ID == m.ID })
	members = append(members, m)
	slices.SortFunc(members, func(a, b Member) int { return strings.Compare(string(a.ID), string(b.ID)) })
	c.Members = members
	return c
}

// without returns a configuration that lacks id.
func (c Configuration) without(id NodeID) Configuration {
	c.Members = slices.DeleteFunc(slices.Clone(c.Members), func(m Member) bool { return m.ID == id })
	return c
}

// MaxMembers bounds a configuration: each change writes all members, and each heartbeat calls
// them.
const MaxMembers = 64

// MaxAddrBytes is the length of the longest address: a DNS name, a colon and a port.
const MaxAddrBytes = 255 + 1 + 5

// Encode returns the Data of an EntryConfiguration.
func (c Configuration) Encode() []byte {
	buf := binary.AppendUvarint(nil, uint64(len(c.Members)))
	for _, m := range c.Members {
		buf = append(buf, byte(m.Role))
		for _, s := range []string{string(m.ID), m.RaftAddr, m.HTTPAddr} {
			buf = binary.AppendUvarint(buf, uint64(len(s)))
			buf = append(buf, s...)
		}
	}
	if c.Version > 0 { // servers without this field refuse what has it
		buf = binary.AppendUvarint(buf, c.Version)
	}
	return buf
}

// DecodeConfiguration reads what Encode returned. The bytes may come from another process, so
// it refuses every configuration that no cluster can have.
func DecodeConfiguration(data []byte) (Configuration, error) {
	var c Configuration
	d := Decoder{Data: data}
	count := d.Uvarint()
	if count > MaxMembers {
		d.Fail(malformed("configuration of %d members", count))
	}
	for ; count > 0 && d.Err == nil; count-- {
		m := Member{
			Role:     Role(d.upTo(byte(Voter))),
			ID:       NodeID(d.Bytes(MaxNodeIDBytes)),
			RaftAddr: string(d.Bytes(MaxAddrBytes)),
			HTTPAddr: string(d.Bytes(MaxAddrBytes)),
		}
		if k := len(c.Members); m.ID == nobody || k > 0 && m.ID <= c.Members[k-1].ID {
			d.Fail(malformed("member %q has no id, or is not in order", m.ID))
		}
		c.Members = append(c.Members, m)
	}
	if len(d.Data) > 0 {
		if c.Version = d.Uvarint(); c.Version == 0 {
			d.Fail(malformed("cluster version 0"))
		}
	}
	if c.Voters() == 0 {
		d.Fail(malformed("configuration without a voter"))
	}
	if err := d.End(); err != nil {
		return Configuration{}, err
	}
	return c, nil
}
