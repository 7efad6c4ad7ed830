package sim

import (
	"slices"

	"dbdb/raft"
	"dbdb/tests/simdisk"
)

// This file lets a script crash, start, wipe and destroy the servers of a Stage. Methods identify a
// server by its number, starting at 1.

// Servers returns the number of servers, including wiped servers.
func (s *Stage) Servers() int { return len(s.w.nodes) }

// Server is the summary of a server that a caller needs in order to choose its next command.
type Server struct {
	Number int
	Up     bool
	Leads  bool
	State  raft.State // its role, if it is up
	Slow   bool       // whether its disk is slow
	Wanted bool       // whether the operator wants it as a member
	Wiped  bool       // whether its disk was destroyed, so that it can never start again
}

// Server returns the summary of a server.
func (s *Stage) Server(number int) Server {
	n := s.node(number)
	state := raft.Follower
	if n.replica != nil {
		state = n.replica.Raft().State()
	}
	return Server{
		State:  state,
		Number: number,
		Up:     n.up,
		Leads:  n.up && n.view.State == raft.Leader,
		Slow:   n.logStalled || n.snapshotsStalled,
		Wanted: n.wanted,
		Wiped:  n.wiped,
	}
}

// Crash ends a server's process. The policy decides which unsynced writes its disk keeps.
func (s *Stage) Crash(number int, policy simdisk.CrashPolicy) {
	n := s.node(number)
	s.crashPolicy = policy
	// The server will never reply to the requests that it has already received. Marking them as lost
	// lets Reconnect end their senders' wait.
	for _, request := range s.requests {
		stillInFlight := slices.Contains(s.inFlight, request)
		if request.to == n && !stillInFlight {
			request.isLost = true
		}
	}
	s.do(func() {
		if n.up {
			n.crash(crashAnytime)
		}
	})
	// The server has forgotten its own requests, so the replies to them are useless.
	isReplyToServer := func(m *Message) bool { return m.request != nil && m.to == n }
	s.inFlight = slices.DeleteFunc(s.inFlight, isReplyToServer)
}

// Start starts a server that is down, unless the server was wiped.
func (s *Stage) Start(number int) {
	s.do(func() {
		n := s.node(number)
		if !n.up && !n.wiped {
			n.start()
		}
	})
}

// Wipe destroys a server's disk. A new server, with the next unused number, starts on the same
// machine. A Stage allows as many wipes as it initially had servers.
func (s *Stage) Wipe(number int) {
	n := s.node(number)
	if n.wiped || s.Servers() == s.w.profile.maxNodes() {
		s.report(Noted, n, "%s cannot be wiped", n.id)
		return
	}
	s.do(func() {
		if n.up {
			n.crash(crashAnytime)
		}
		s.w.replaceMachine(n)
	})
}

// Destroy ends a server and its disk for good. Unlike Wipe, it starts no replacement.
func (s *Stage) Destroy(number int) {
	n := s.node(number)
	s.do(func() {
		if n.up {
			n.crash(crashAnytime)
		}
		n.wiped = true
		s.setGoal(n, membershipGoal{member: false}) // Finish must remove the server from the cluster.
	})
}
