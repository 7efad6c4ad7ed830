package play

import (
	"fmt"
	"strings"

	"dbdb/tests/sim"
)

// Move is something that may happen next, other than the arrival of one message.
type Move struct {
	At      int    `json:"at,omitempty"` // a server
	Label   string `json:"label"`
	Command string `json:"cmd"`
	Rare    bool   `json:"rare,omitempty"`
}

// moves lists what may happen next. A client would write this value.
func moves(s *sim.Stage, value int, isCut bool) []Move {
	all := []Move{}
	for n := 1; n <= s.Servers(); n++ {
		m := serverMoves{s: s, n: s.Server(n)}
		m.choose(value)
		all = append(all, m.moves...)
	}
	if len(s.InFlight()) > 0 {
		all = append(all, Move{Label: "all", Command: "deliver"}, Move{Label: "until idle", Command: "settle"})
	}
	if isCut {
		return append(all, Move{Label: "reconnect", Command: "reconnect"})
	}
	for n := 2; n <= s.Servers()-2; n++ {
		one, other := serverList(1, n), serverList(n+1, s.Servers())
		all = append(all, Move{Label: "partition" + one + " from" + other, Command: "cut" + one + " |" + other, Rare: true})
	}
	return all
}

// serverList names servers, each after a space.
func serverList(from, to int) string {
	var b strings.Builder
	for n := from; n <= to; n++ {
		fmt.Fprintf(&b, " n%d", n)
	}
	return b.String()
}

// serverMoves are the moves of one server.
type serverMoves struct {
	s     *sim.Stage
	n     sim.Server
	moves []Move
}

// add adds a move. In the command, %n is the server.
func (m *serverMoves) add(rare bool, label, command string) {
	command = strings.ReplaceAll(command, "%n", fmt.Sprintf("n%d", m.n.Number))
	m.moves = append(m.moves, Move{m.n.Number, label, command, rare})
}

func (m *serverMoves) choose(value int) {
	switch {
	case m.n.Wiped:
		return
	case !m.n.Up:
		m.add(false, "start", "start %n")
		return
	case m.n.Leads:
		m.add(false, fmt.Sprintf("write x=%d", value), fmt.Sprintf("set %%n x=%d", value))
		m.add(false, "heartbeat", "heartbeat %n")
	default:
		m.add(false, "time out", "timeout %n")
	}
	if m.n.Slow {
		m.add(false, "sync", "sync %n")
		m.add(false, "fast disk", "fast %n")
	}
	m.add(false, "crash", "crash %n")
	if others := m.reachable(); others != "" {
		m.add(false, "isolate", "cut %n"+others)
	}
	m.add(true, "read x", "get %n x")
	if !m.n.Slow {
		m.add(true, "slow disk", "slow %n")
	}
	if m.n.Leads {
		m.members()
	}
}

// members are the leader's moves for other servers.
func (m *serverMoves) members() {
	for n := 1; n <= m.s.Servers(); n++ {
		switch o := m.s.Server(n); {
		case o.Wiped:
		case !o.Wanted:
			m.add(true, fmt.Sprintf("add n%d", n), fmt.Sprintf("add n%d at %%n", n))
		default:
			m.add(true, fmt.Sprintf("remove n%d", n), fmt.Sprintf("remove n%d at %%n", n))
			if n != m.n.Number {
				m.add(true, fmt.Sprintf("transfer leadership to n%d", n), fmt.Sprintf("transfer to n%d at %%n", n))
			}
		}
	}
}

// reachable names the servers that are not cut off from this one.
func (m *serverMoves) reachable() (names string) {
	for n := 1; n <= m.s.Servers(); n++ {
		if n != m.n.Number && !m.s.Server(n).Wiped && !m.s.IsCut(m.n.Number, n) {
			names += fmt.Sprintf(" n%d", n)
		}
	}
	return names
}
