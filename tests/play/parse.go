package play

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"dbdb/raft"
	"dbdb/tests/sim"

	"github.com/cockroachdb/datadriven"
)

// This file parses the arguments of commands. See commands.go for their syntax.

// command is a parsed line of a script.
type command struct {
	name    string
	args    []datadriven.CmdArg
	servers int // the number of servers in the cluster
}

// usageError describes an invalid command. The parsing functions panic with a usageError, and
// Player.Command recovers it and returns it as the command's output.
type usageError string

func misuse(format string, args ...any) { panic(usageError(fmt.Sprintf(format, args...))) }

func (c command) arg(k int) datadriven.CmdArg {
	if k >= len(c.args) {
		misuse("%s needs more words", c.name)
	}
	return c.args[k]
}

func value(a datadriven.CmdArg) string { return strings.Join(a.Vals, ",") }

func (c command) has(word string) bool {
	return slices.ContainsFunc(c.args, func(a datadriven.CmdArg) bool { return a.Key == word })
}

func (c command) number(k int) int { return number(c.arg(k).Key) }

func number(word string) int {
	const limit = 1 << 20 // The limit keeps a command such as tick from running almost forever.
	n, err := strconv.Atoi(word)
	if err != nil || n < 0 || n > limit {
		misuse("%q is not a number up to %d", word, limit)
	}
	return n
}

func (c command) server(k int) int { return c.existingServer(c.arg(k).Key) }

// existingServer returns the number in a name such as n2. The server must be in the cluster.
func (c command) existingServer(word string) int {
	n := server(word)
	if n < 1 || n > c.servers {
		misuse("there is no server %q", word)
	}
	return n
}

func server(word string) int {
	digits, found := strings.CutPrefix(word, "n")
	if !found {
		misuse("%q is not a server", word)
	}
	return number(digits)
}

// each calls f with the number of each server that the command names.
func (c command) each(f func(int)) {
	for _, a := range c.args {
		if strings.HasPrefix(a.Key, "n") {
			f(c.existingServer(a.Key))
		}
	}
}

// links calls visit for each direction of each link that the arguments name. They have one of three
// forms: "n1->n2", "n1 n2 | n3 n4", or "n1 n2 n3", which means "n1 | n2 n3".
func (c command) links(visit func(from, to int)) {
	if from, to, oneWay := strings.Cut(c.arg(0).Key, "->"); oneWay {
		visit(c.existingServer(from), c.existingServer(to))
		return
	}
	one, other := c.args[:1], c.args[1:]
	if bar := slices.IndexFunc(c.args, func(a datadriven.CmdArg) bool { return a.Key == "|" }); bar >= 0 {
		one, other = c.args[:bar], c.args[bar+1:]
	}
	for _, a := range one {
		for _, b := range other {
			visit(c.existingServer(a.Key), c.existingServer(b.Key))
			visit(c.existingServer(b.Key), c.existingServer(a.Key))
		}
	}
}

// selection parses the filters that select messages.
func (c command) selection() (which sim.Select) {
	for _, a := range c.args {
		from, to, isLink := strings.Cut(a.Key, "->")
		switch {
		case a.Key == "with":
			which.With = value(a)
		case a.Key == "one":
			which.Nth = 1
		case a.Key == "nth":
			which.Nth = number(value(a))
		case a.Key == "term":
			which.Term = raft.Term(number(value(a)))
		case a.Key == "index":
			which.Index = raft.Index(number(value(a)))
		case isLink:
			if from != "" {
				which.From = c.existingServer(from)
			}
			if to != "" {
				which.To = c.existingServer(to)
			}
		default:
			which.Label = a.Key
		}
	}
	return which
}

// request parses the options of the command set, which follow the server and KEY=VALUE.
func (c command) request() (r sim.Request) {
	for _, a := range c.args[min(2, len(c.args)):] {
		switch a.Key {
		case "ttl":
			r.TTL = number(value(a))
		case "session":
			r.Session = raft.Index(number(value(a)))
		case "slot":
			r.Slot = number(value(a))
		case "seq":
			r.Seq = uint64(number(value(a)))
		}
	}
	return r
}

// options parses the arguments of the command cluster.
func (c command) options() sim.StageOptions {
	o := sim.StageOptions{Voters: c.number(0), Logs: map[int][]raft.Term{}}
	for _, a := range c.args[1:] {
		if a.Key == "spares" {
			o.Spares = number(value(a))
		}
	}
	const limit = 20
	c.servers = o.Voters + o.Spares
	if o.Voters == 0 || c.servers > limit {
		misuse("a cluster has 1 to %d servers", limit)
	}
	for _, a := range c.args[1:] {
		switch a.Key {
		case "spares": // The loop above has parsed this option.
		case "pre-vote":
			o.PreVote = true
		case "check-quorum":
			o.CheckQuorum = true
		case "random-timeouts":
			o.RandomTimeouts = true
		case "inflight":
			o.MaxInflight = number(value(a))
		case "batch":
			o.BatchBytes = number(value(a))
		case "chunk":
			o.ChunkBytes = number(value(a))
		case "term":
			o.Term = raft.Term(number(value(a)))
		case "compacting":
			for _, v := range a.Vals {
				o.Compacting = append(o.Compacting, c.existingServer(v))
			}
		default:
			n := c.existingServer(a.Key)
			for _, v := range a.Vals {
				o.Logs[n] = append(o.Logs[n], raft.Term(number(v)))
			}
		}
	}
	for n := 1; n <= c.servers; n++ {
		if !isValidLog(o.Logs[n], o.Term) {
			misuse("the terms in the log of n%d begin with 1 and rise to at most term=%d", n, o.Term)
		}
	}
	return o
}

// isValidLog reports whether a server in currentTerm could have a log with the given terms. The first
// entry of every log is the initial configuration, which has term 1.
func isValidLog(terms []raft.Term, currentTerm raft.Term) bool {
	if len(terms) == 0 {
		return true
	}
	return terms[0] == 1 && slices.IsSorted(terms) && terms[len(terms)-1] <= currentTerm
}
