package play

import (
	"cmp"
	"slices"
	"strings"

	"dbdb/raft"
	"dbdb/tests/sim"
)

// This file parses the arguments that consist of several words: links, message filters, and the options of
// the commands set and cluster. commands.go describes their syntax. Each method of words removes the words
// that it understands, and calls misuse to reject the command.

// link is one direction between two servers.
type link struct{ from, to int }

// links parses one of three forms: "n1->n2", "n1 n2 | n3 n4", or "n1 n2 n3", which means "n1 | n2 n3".
func (w *words) links() []link {
	from, to, oneWay := w.arrow()
	if oneWay {
		return []link{newLink(w.serverNumber(from), w.serverNumber(to))}
	}
	left := w.servers()
	var right []int
	switch {
	case w.flag("|"):
		right = w.servers()
	case len(left) == 1:
		misuse("a link needs a second server")
	default:
		left, right = left[:1], left[1:]
	}
	var all []link
	for _, a := range left {
		for _, b := range right {
			all = append(all, newLink(a, b), newLink(b, a))
		}
	}
	return all
}

func newLink(from, to int) link {
	if from == to {
		misuse("n%d has no link to itself", from)
	}
	return link{from, to}
}

// requestTypes lists the labels of requests. The label of a reply has the suffix Reply.
var requestTypes = []string{
	"AppendEntries", "Heartbeat", "RequestVote", "PreVote", "InstallSnapshot", "TimeoutNow", "ReadIndex",
}

// filters parses the filters that select messages, except for the words "one" and "nth", which hold does not allow.
func (w *words) filters() (which sim.Select) {
	from, to, _ := w.arrow()
	if from != "" {
		which.From = w.serverNumber(from)
	}
	if to != "" {
		which.To = w.serverNumber(to)
	}
	which.Term = raft.Term(w.numberOption("term")) // Unlike index=0, term=0 is allowed, and selects any term.
	which.Index = raft.Index(w.filterNumber("index"))
	which.With = joined(w.option("with"))
	// Apart from "one", the only remaining word without a value can be the message's type.
	which.Label = w.find(func(word string) bool { return word != "one" })
	if which.Label != "" && !slices.Contains(requestTypes, strings.TrimSuffix(which.Label, "Reply")) {
		misuse("%q is not a message type (%s, each also with Reply)", which.Label, strings.Join(requestTypes, ", "))
	}
	return which
}

// request parses the options of the command set.
func (w *words) request() (r sim.Request) {
	r.TTL = w.numberOption("ttl")
	r.Session = raft.Index(w.numberOption("session"))
	if r.Session > 0 {
		r.Slot = w.numberOption("slot")
		r.Seq = uint64(w.numberOption("seq"))
	}
	return r
}

// maxServers limits the voters and spares of a cluster together.
const maxServers = 20

// cluster parses the arguments of the command cluster.
func (w *words) cluster() sim.StageOptions {
	o := sim.StageOptions{
		Voters:         number(w.word()),
		Spares:         w.numberOption("spares"),
		PreVote:        w.flag("pre-vote"),
		CheckQuorum:    w.flag("check-quorum"),
		RandomTimeouts: w.flag("random-timeouts"),
		Seed:           uint64(w.numberOption("seed")),
		MaxInflight:    w.numberOption("inflight"),
		BatchBytes:     w.numberOption("batch"),
		ChunkBytes:     w.numberOption("chunk"),
		Term:           raft.Term(w.numberOption("term")),
		BareLogs:       w.flag("bare-logs"),
	}
	w.clusterSize = o.Voters + o.Spares
	if o.Voters == 0 || w.clusterSize > maxServers {
		misuse("a cluster has 1 to %d servers", maxServers)
	}
	for _, name := range w.option("compacting") {
		o.Compacting = append(o.Compacting, w.serverNumber(name))
	}
	if o.BareLogs && (o.Spares > 0 || len(o.Compacting) > 0) {
		misuse("bare-logs excludes spares and compacting, which need the configuration in the log")
	}
	w.initialLogs(&o)
	return o
}

// initialLogs parses options such as n1=(1,1,2) into o.Logs. It also sets o.Term, if no option has set it.
func (w *words) initialLogs(o *sim.StageOptions) {
	o.Logs = map[int][]raft.Term{}
	var highest raft.Term
	for n := 1; n <= o.Voters; n++ {
		for _, word := range w.option(serverName(n)) {
			term := raft.Term(number(word))
			o.Logs[n] = append(o.Logs[n], term)
			highest = max(highest, term)
		}
	}
	o.Term = cmp.Or(o.Term, highest)
	for n := 1; n <= o.Voters; n++ {
		if !isValidLog(o.Logs[n], *o) {
			firstTerm := choose(o.BareLogs, "1 or more", "1")
			misuse("the terms in the log of n%d begin with %s and rise to at most term=%d", n, firstTerm, o.Term)
		}
	}
}

// isValidLog reports whether a server could begin with a log of the given terms. Unless the logs are bare,
// the first entry is the initial configuration, which has term 1.
func isValidLog(terms []raft.Term, o sim.StageOptions) bool {
	if len(terms) == 0 {
		return true
	}
	hasValidStart := terms[0] == 1 || (o.BareLogs && terms[0] > 1)
	return hasValidStart && slices.IsSorted(terms) && terms[len(terms)-1] <= o.Term
}
