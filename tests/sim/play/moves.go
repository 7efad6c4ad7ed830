package play

import (
	"fmt"
	"strings"

	"dbdb/tests/sim"
)

// This file lists the commands that the web UI offers as buttons after a step.

// Move is a command that the user can choose next. The commands for single messages are not Moves:
// the web UI derives them from Step.Way.
type Move struct {
	At      int    `json:"at,omitempty"`    // the number of the server, or 0 for the whole cluster
	Label   string `json:"label,omitempty"` // empty for a move of the whole cluster, whose button the web UI names
	Command string `json:"cmd"`
	Rare    bool   `json:"rare,omitempty"` // whether the move is too rarely needed for a button of its own
}

// moves lists the moves of each server, and then the moves of the whole cluster. nextValue is the value for a
// new write, and hasCuts says whether any link is cut.
func moves(s *sim.Stage, nextValue int, hasCuts bool) []Move {
	all := []Move{}
	for n := 1; n <= s.Servers(); n++ {
		m := serverMoves{stage: s, server: s.Server(n)}
		m.addAll(nextValue)
		all = append(all, m.moves...)
	}
	if len(s.InFlight()) > 0 {
		all = append(all, Move{Command: "deliver"}, Move{Command: "settle"})
	}
	if hasCuts {
		return append(all, Move{Command: "reconnect"})
	}
	if s.Servers() > 1 {
		all = append(all, Move{Command: partition(s)})
	}
	return all
}

// partition returns a command that splits the cluster. It puts a leader into the largest possible minority, so
// that the majority elects another leader. Without a leader, n1 takes that place.
func partition(s *sim.Stage) string {
	count := s.Servers()
	leader := 1
	for n := 1; n <= count; n++ {
		if s.Server(n).Leads {
			leader = n
		}
	}
	// The minority consists of the leader and the servers after it, wrapping around to n1.
	minoritySize := max(1, (count-1)/2)
	var minority, majority []string
	for n := 1; n <= count; n++ {
		distanceFromLeader := (n - leader + count) % count
		if distanceFromLeader < minoritySize {
			minority = append(minority, serverName(n))
		} else {
			majority = append(majority, serverName(n))
		}
	}
	return "cut " + strings.Join(minority, " ") + " | " + strings.Join(majority, " ")
}

// serverMoves collects the moves of one server.
type serverMoves struct {
	stage  *sim.Stage
	server sim.Server
	moves  []Move
}

func (m *serverMoves) add(label, command string) {
	m.moves = append(m.moves, Move{At: m.server.Number, Label: label, Command: command})
}

func (m *serverMoves) addRare(label, command string) {
	m.moves = append(m.moves, Move{At: m.server.Number, Label: label, Command: command, Rare: true})
}

// addAll appends the moves that make sense in the server's state.
func (m *serverMoves) addAll(nextValue int) {
	if m.server.Wiped {
		return
	}
	name := serverName(m.server.Number)
	if !m.server.Up {
		m.add("start", "start "+name)
		return
	}
	write := fmt.Sprintf("x=%d", nextValue)
	if m.server.Leads {
		m.add("heartbeat", "heartbeat "+name)
		m.add("write "+write, "set "+name+" "+write)
	} else {
		m.add("time out", "timeout "+name)
		m.addRare("write "+write, "set "+name+" "+write) // The server will reject the write.
	}
	if m.server.Slow {
		m.add("sync", "sync "+name)
		m.add("fast disk", "fast "+name)
	}
	m.add("crash", "crash "+name)
	if others := m.reachable(); len(others) > 0 {
		m.add("isolate", "cut "+name+" "+strings.Join(others, " "))
	}
	m.addRare("read x", "get "+name+" x")
	if !m.server.Slow {
		m.addRare("slow disk", "slow "+name)
	}
	if m.server.Leads {
		m.addMembershipMoves()
	}
}

// addMembershipMoves appends a leader's moves that add a server, remove a server or transfer leadership.
func (m *serverMoves) addMembershipMoves() {
	atLeader := " at " + serverName(m.server.Number)
	for n := 1; n <= m.stage.Servers(); n++ {
		other := m.stage.Server(n)
		if other.Wiped {
			continue
		}
		name := serverName(n)
		if !other.Wanted { // The server is a spare, or the operator has removed it.
			m.addRare("add "+name, "add "+name+atLeader)
			continue
		}
		m.addRare("remove "+name, "remove "+name+atLeader)
		if n != m.server.Number {
			m.addRare("transfer leadership to "+name, "transfer to "+name+atLeader)
		}
	}
}

// reachable returns the names of the other servers to which this server can send.
func (m *serverMoves) reachable() (names []string) {
	for n := 1; n <= m.stage.Servers(); n++ {
		isOther := n != m.server.Number && !m.stage.Server(n).Wiped
		if isOther && !m.stage.IsCut(m.server.Number, n) {
			names = append(names, serverName(n))
		}
	}
	return names
}
