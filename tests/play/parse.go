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

// command is a parsed line of a script.
type command struct {
	name    string
	args    []datadriven.CmdArg
	servers int // that exist
}

// usageError is wrong use of a command. It becomes the output, so that the author sees it.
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
	const most = 1 << 20 // a play with more would never end
	n, err := strconv.Atoi(word)
	if err != nil || n < 0 || n > most {
		misuse("%q is not a number up to %d", word, most)
	}
	return n
}

func (c command) server(k int) int { return c.existing(c.arg(k).Key) }

func (c command) existing(word string) int {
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

// each calls f for each server in the line.
func (c command) each(f func(int)) {
	for _, a := range c.args {
		if strings.HasPrefix(a.Key, "n") {
			f(c.existing(a.Key))
		}
	}
}

// links calls cut for n->m, or for both directions between the servers before | and after it. Without
// that, the first server is alone.
func (c command) links(cut func(from, to int)) {
	if from, to, oneWay := strings.Cut(c.arg(0).Key, "->"); oneWay {
		cut(c.existing(from), c.existing(to))
		return
	}
	one, other := c.args[:1], c.args[1:]
	if bar := slices.IndexFunc(c.args, func(a datadriven.CmdArg) bool { return a.Key == "|" }); bar >= 0 {
		one, other = c.args[:bar], c.args[bar+1:]
	}
	for _, a := range one {
		for _, b := range other {
			cut(c.existing(a.Key), c.existing(b.Key))
			cut(c.existing(b.Key), c.existing(a.Key))
		}
	}
}

// selection reads which messages are meant.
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
				which.From = c.existing(from)
			}
			if to != "" {
				which.To = c.existing(to)
			}
		default:
			which.Label = a.Key
		}
	}
	return which
}

// request reads what follows the key and the value of a write.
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

// options reads the command cluster: the number of voters, options, and logs as n1=(1,1,2).
func (c command) options() sim.StageOptions {
	o := sim.StageOptions{Voters: c.number(0), Logs: map[int][]raft.Term{}}
	for _, a := range c.args[1:] {
		if a.Key == "spares" {
			o.Spares = number(value(a))
		}
	}
	const most = 20
	if c.servers = o.Voters + o.Spares; o.Voters == 0 || c.servers > most {
		misuse("a cluster has 1 to %d servers", most)
	}
	for _, a := range c.args[1:] {
		switch a.Key {
		case "spares":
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
				o.Compacting = append(o.Compacting, c.existing(v))
			}
		default:
			n := c.existing(a.Key)
			for _, v := range a.Vals {
				o.Logs[n] = append(o.Logs[n], raft.Term(number(v)))
			}
		}
	}
	for n := 1; n <= c.servers; n++ {
		if log := o.Logs[n]; len(log) > 0 && (log[0] != 1 || !slices.IsSorted(log) || log[len(log)-1] > o.Term) {
			misuse("the terms in the log of n%d begin with 1 and rise to at most term=%d", n, o.Term)
		}
	}
	return o
}
