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

// moves lists the available moves. value is the value that the next write will use, and isCut says
// whether any link is cut.
func moves(s *sim.Stage, value int, isCut bool) []Move {
	all := []Move{}
	for n := 1; n <= s.Servers(); n++ {
		m := serverMoves{s: s, n: s.Server(n)}
		m.addAll(value)
		all = append(all, m.moves...)
	}
	if len(s.InFlight()) > 0 {
		all = append(all, Move{Command: "deliver"}, Move{Command: "settle"})
	}
	if isCut {
		return append(all, Move{Command: "reconnect"})
	}
	if s.Servers() > 1 {
		all = append(all, Move{Command: partition(s)})
	}
	return all
}

// partition returns a command that puts a leader into the largest minority, so that the majority elects another.
func partition(s *sim.Stage) string {
	first := 1
	for n := 1; n <= s.Servers(); n++ {
		if s.Server(n).Leads {
			first = n
		}
	}
	size := max(1, (s.Servers()-1)/2)
	var minority, majority string
	for n := 1; n <= s.Servers(); n++ {
		placesAfterFirst := (n - first + s.Servers()) % s.Servers()
		if placesAfterFirst < size {
			minority += fmt.Sprintf(" n%d", n)
		} else {
			majority += fmt.Sprintf(" n%d", n)
		}
	}
	return "cut" + minority + " |" + majority
}

// serverMoves collects the moves of one server.
type serverMoves struct {
	s     *sim.Stage
	n     sim.Server
	moves []Move
}

// These constants name the first argument of add.
const (
	frequent = false
	rare     = true
)

// add appends a move. It replaces %n in the command with the server's name.
func (m *serverMoves) add(isRare bool, label, command string) {
	command = strings.ReplaceAll(command, "%n", fmt.Sprintf("n%d", m.n.Number))
	m.moves = append(m.moves, Move{At: m.n.Number, Label: label, Command: command, Rare: isRare})
}

func (m *serverMoves) addAll(value int) {
	switch {
	case m.n.Wiped:
		return
	case !m.n.Up:
		m.add(frequent, "start", "start %n")
		return
	case m.n.Leads:
		m.add(frequent, "heartbeat", "heartbeat %n")
	default:
		m.add(frequent, "time out", "timeout %n")
	}
	// A server that is not the leader rejects the write.
	m.add(!m.n.Leads, fmt.Sprintf("write x=%d", value), fmt.Sprintf("set %%n x=%d", value))
	if m.n.Slow {
		m.add(frequent, "sync", "sync %n")
		m.add(frequent, "fast disk", "fast %n")
	}
	m.add(frequent, "crash", "crash %n")
	if others := m.reachable(); others != "" {
		m.add(frequent, "isolate", "cut %n"+others)
	}
	m.add(rare, "read x", "get %n x")
	if !m.n.Slow {
		m.add(rare, "slow disk", "slow %n")
	}
	if m.n.Leads {
		m.addMembershipMoves()
	}
}

// addMembershipMoves appends a leader's moves that add a server, remove a server or transfer leadership.
func (m *serverMoves) addMembershipMoves() {
	for n := 1; n <= m.s.Servers(); n++ {
		server := m.s.Server(n)
		switch {
		case server.Wiped:
		case !server.Wanted:
			m.add(rare, fmt.Sprintf("add n%d", n), fmt.Sprintf("add n%d at %%n", n))
		default:
			m.add(rare, fmt.Sprintf("remove n%d", n), fmt.Sprintf("remove n%d at %%n", n))
			if n != m.n.Number {
				m.add(rare, fmt.Sprintf("transfer leadership to n%d", n), fmt.Sprintf("transfer to n%d at %%n", n))
			}
		}
	}
}

// reachable returns the names of the other servers to which this server can send, each preceded by
// a space, as in " n1 n2".
func (m *serverMoves) reachable() (names string) {
	for n := 1; n <= m.s.Servers(); n++ {
		if n != m.n.Number && !m.s.Server(n).Wiped && !m.s.IsCut(m.n.Number, n) {
			names += fmt.Sprintf(" n%d", n)
		}
	}
	return names
}
