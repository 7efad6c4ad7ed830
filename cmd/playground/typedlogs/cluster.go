package typedlogs

import "dbdb/raft"

// This file holds the servers that the student has typed, and selects among them.

// Server is a server as one line of the text describes it.
type Server struct {
	Label  string `json:"label"` // the student's name for the server, or empty
	Log    Log    `json:"log"`
	IsDown bool   `json:"down"`
	// Toggled is the whole text with this server crashed if it is up, or restarted if it is down.
	// The page switches to that text when the student clicks to crash or restart the server.
	Toggled string `json:"toggled"`

	line    int             // where the server stands in the text, counted from 1
	entries []compoundEntry // the entries with their commands, or nil if the student has typed bare terms
}

// cluster holds the servers in their typed order. An int that stands for a server is an index into this slice.
type cluster []Server

func (c cluster) quorum() int { return len(c)/2 + 1 }

// startTerm returns the term in which the servers begin each election. It is above every term in the logs, so that
// no earlier leader or vote still counts.
func (c cluster) startTerm() raft.Term {
	var highest raft.Term
	for _, s := range c {
		highest = max(highest, s.Log.lastTerm())
	}
	return highest + 1
}

// down returns the servers that have crashed.
func (c cluster) down() []int {
	return c.where(func(server int) bool { return c[server].IsDown })
}

// holders returns the servers whose logs begin with a prefix.
func (c cluster) holders(prefix Log) []int {
	return c.where(func(server int) bool { return c[server].Log.hasPrefix(prefix) })
}

// where returns the servers that match a condition, in ascending order.
func (c cluster) where(matches func(server int) bool) []int {
	var servers []int
	for server := range c {
		if matches(server) {
			servers = append(servers, server)
		}
	}
	return servers
}
