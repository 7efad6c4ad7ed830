package play

import (
	"slices"

	"dbdb/raft"
	"dbdb/tests/sim"
)

// This file parses the arguments of the "cluster" command, with which every script begins. For example,
//
//	cluster 3 spares=1 pre-vote compacting=(n2) n1=(1,1,2)
//
// starts the voters n1 to n3, and the spare n4, which runs but is not a member yet. All servers use pre-votes.
// n2 compacts its log, which means that it takes a snapshot whenever it has applied an entry. n1 begins with three
// entries, of the terms 1, 1 and 2. commands.go describes all options.
//
// Like all methods of words (parse.go), these methods remove the words that they understand, and call misuse
// to reject the command.

// maxServers limits the voters and spares of a cluster together.
const maxServers = 20

// clusterOptions parses all arguments of the command. An absent option leaves its field zero, which selects
// the default.
func (w *words) clusterOptions() sim.StageOptions {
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
		Strict:         w.flag("strict"),
	}
	w.clusterSize = o.Voters + o.Spares // The remaining options name servers, which must exist.
	if o.Voters == 0 || w.clusterSize > maxServers {
		misuse("a cluster has 1 to %d servers", maxServers)
	}
	for _, name := range w.option("compacting") {
		o.Compacting = append(o.Compacting, w.serverNumber(name))
	}
	// Normally, a log's first entry is the initial configuration. With "bare-logs", the logs hold only
	// commands, like the logs in the paper's figures.
	needsConfigurationEntry := o.Spares > 0 || len(o.Compacting) > 0
	if o.BareLogs && needsConfigurationEntry {
		misuse("bare-logs excludes spares and compacting, which need the configuration in the log")
	}

	o.Logs = w.initialLogs(o.Voters)
	if o.Term == 0 {
		o.Term = highestTerm(o.Logs)
	}
	for n := 1; n <= o.Voters; n++ {
		if !isValidLog(o.Logs[n], o) {
			firstTerm := choose(o.BareLogs, "1 or more", "1")
			misuse("the terms in the log of n%d begin with %s and rise to at most term=%d", n, firstTerm, o.Term)
		}
	}
	return o
}

// initialLogs parses options such as n1=(1,1,2). It returns the terms of each voter's entries, by the
// voter's number.
func (w *words) initialLogs(voters int) map[int][]raft.Term {
	logs := map[int][]raft.Term{}
	for n := 1; n <= voters; n++ {
		terms := w.option(serverName(n))
		for _, term := range terms {
			logs[n] = append(logs[n], raft.Term(number(term)))
		}
	}
	return logs
}

func highestTerm(logs map[int][]raft.Term) raft.Term {
	var highest raft.Term
	for _, terms := range logs {
		highest = max(highest, slices.Max(terms))
	}
	return highest
}

// isValidLog reports whether a server could begin with a log of the given terms. The terms must never
// decrease, and must not exceed the server's current term.
func isValidLog(terms []raft.Term, o sim.StageOptions) bool {
	if len(terms) == 0 {
		return true
	}
	first, last := terms[0], terms[len(terms)-1]
	hasValidStart := first == 1 // The first entry is the initial configuration, which has term 1.
	if o.BareLogs {
		hasValidStart = first >= 1
	}
	return hasValidStart && slices.IsSorted(terms) && last <= o.Term
}
