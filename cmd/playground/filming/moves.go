package filming

import (
	"fmt"
	"strings"

	"dbdb/tests/sim"
)

// This file lists the commands that the web UI offers as buttons after each command of a script.

// Move is a command that the user can choose next. The commands for single messages are not Moves:
// the web UI derives them from Step.InFlight.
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
		m.offerAll(nextValue)
		all = append(all, m.moves...)
	}
	if len(s.InFlight()) > 0 {
		all = append(all, Move{Command: "deliver"}, Move{Command: "settle"})
	}
	if hasCuts {
		all = append(all, Move{Command: "reconnect"})
	} else if s.Servers() > 1 {
		all = append(all, Move{Command: partitionCommand(s)})
	}
	return all
}

// partitionCommand returns a command that splits the cluster. It puts a leader into the largest possible minority, so
// that the majority elects another leader. Without a leader, n1 takes that place.
func partitionCommand(s *sim.Stage) string {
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

// offer appends a move with a button of its own.
func (m *serverMoves) offer(label, command string) {
	m.moves = append(m.moves, Move{At: m.server.Number, Label: label, Command: command})
}

// offerRare appends a move that is too rarely needed for a button of its own.
func (m *serverMoves) offerRare(label, command string) {
	m.moves = append(m.moves, Move{At: m.server.Number, Label: label, Command: command, Rare: true})
}

// offerAll appends the moves that make sense in the server's state.
func (m *serverMoves) offerAll(nextValue int) {
	if m.server.Wiped {
		return // Its disk was destroyed, so the server can never start again.
	}
	name := serverName(m.server.Number)
	if !m.server.Up {
		m.offer("start", "start "+name+" noticed")
		return
	}
	write := fmt.Sprintf("x=%d", nextValue)
	if m.server.Leads {
		m.offer("heartbeat", "heartbeat "+name)
		m.offer("write "+write, "set "+name+" "+write)
	} else {
		m.offer("time out", "timeout "+name)
		m.offerRare("write "+write, "set "+name+" "+write) // The server will reject the write.
	}
	if m.server.Slow { // A slow disk completes its writes only after one of these commands.
		m.offer("sync", "sync "+name)
		m.offer("fast disk", "fast "+name)
	}
	m.offer("crash", "crash "+name)
	if others := m.reachable(); len(others) > 0 {
		m.offer("isolate", "cut "+name+" "+strings.Join(others, " "))
	}
	m.offerRare("read x", "get "+name+" x")
	if !m.server.Slow {
		m.offerRare("slow disk", "slow "+name)
	}
	if m.server.Leads {
		m.offerMembershipChanges()
	}
}

// offerMembershipChanges appends a leader's moves that add a server, remove a server or transfer leadership.
func (m *serverMoves) offerMembershipChanges() {
	atLeader := " at " + serverName(m.server.Number)
	for n := 1; n <= m.stage.Servers(); n++ {
		other := m.stage.Server(n)
		if other.Wiped {
			continue
		}
		name := serverName(n)
		if !other.Wanted { // The server is a spare, or the operator has removed it.
			m.offerRare("add "+name, "add "+name+atLeader)
			continue
		}
		m.offerRare("remove "+name, "remove "+name+atLeader)
		if n != m.server.Number {
			m.offerRare("transfer leadership to "+name, "transfer to "+name+atLeader)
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

// serverName returns the name by which a script refers to a server, such as n2.
func serverName(number int) string { return fmt.Sprintf("n%d", number) }
