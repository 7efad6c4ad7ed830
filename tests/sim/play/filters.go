package play

import (
	"slices"
	"strings"

	"dbdb/raft"
	"dbdb/tests/sim"
)

// This file parses the filters with which a command such as "deliver" or "lose" selects messages. For example,
//
//	deliver RequestVoteReply n2->n1 term=3 with=granted nth=2
//
// considers the replies to RequestVote that go from n2 to n1, have term 3, and have "granted" in their text. It
// delivers the second of these replies. All filters are optional, and their order does not matter.
//
// Like all methods of words (parse.go), these methods remove the words that they understand, and call misuse
// to reject the command.

// firstMatchWord is short for "nth=1", as in "deliver RequestVote one".
const firstMatchWord = "one"

// filters parses the filters that test a message's own fields. It leaves "nth=2" and "one" to nthMatch,
// because the command "hold" accepts neither. In a sim.Select, a field that is zero matches every message.
func (w *words) filters() sim.Select {
	var which sim.Select
	sender, receiver, _ := w.arrow() // Either side may be empty, as in "n1->" or "->n2".
	if sender != "" {
		which.From = w.serverNumber(sender)
	}
	if receiver != "" {
		which.To = w.serverNumber(receiver)
	}
	which.Term = raft.Term(w.numberOption("term"))
	which.Index = raft.Index(w.positiveOption("index")) // "index=0" would select every index, and not index 0.
	which.With = w.textOption("with")
	which.Label = w.messageType()
	return which
}

// nthMatch parses "nth=2" or "one", which keep a single message out of all that pass the other filters. It
// counts from 1, and returns 0 if the command applies to all of them.
func (w *words) nthMatch() int {
	if w.flag(firstMatchWord) {
		return 1
	}
	return w.positiveOption("nth")
}

// requestTypes lists the types of requests. The type of a reply adds the suffix "Reply", as in PreVoteReply.
var requestTypes = []string{
	"AppendEntries", "Heartbeat", "RequestVote", "PreVote", "InstallSnapshot", "TimeoutNow", "ReadIndex",
}

// messageType parses the type of a request or a reply, and returns "" if the command names no type. It takes
// any word without a value for the type, so the caller must first remove a word such as "n1->n2".
func (w *words) messageType() string {
	name := w.take(func(word string) bool { return word != firstMatchWord })
	requestType := strings.TrimSuffix(name, "Reply")
	if name != "" && !slices.Contains(requestTypes, requestType) {
		misuse("%q is not a message type (%s, each also with Reply)", name, strings.Join(requestTypes, ", "))
	}
	return name
}
