package rig

import (
	"regexp"
	"strings"
)

// ownFrame matches the frames of a stack that are in a student's code.
var ownFrame = regexp.MustCompile(`(?m)^\t.*?((?:raft|raft/replica|kvstore)/exercises\.go(?::[1-9]\d*)?)`)

// Where returns " at FILE:LINE" for the student's innermost frame in a stack, or "".
func Where(stack string) string {
	if m := ownFrame.FindStringSubmatch(stack); m != nil {
		return " at " + m[1]
	}
	return ""
}

// panics maps substrings of panic messages to explanations.
var panics = []struct{ text, because string }{
	{
		text: "append of",
		because: "A new entry must have the index after the last one, and no lower term. Do not append an entry " +
			"that the log already has, and delete a conflicting entry first.",
	},
	{
		text: "is committed",
		because: "A committed entry must never be deleted. Truncate only at an entry that conflicts: same index, " +
			"different term.",
	},
	{
		text: "is not in the log",
		because: "r.log.term and r.log.entry panic for an index that the log does not have. Check the index first: " +
			"the range in parentheses excludes its lower bound.",
	},
	{
		text:    "cannot win an election",
		because: "Only a candidate can become the leader. r.won() also handles a trial election (pre-vote).",
	},
	{
		text:    "commitIndex went back",
		because: "commitIndex must never decrease: entries up to it may already be applied.",
	},
	{
		text: "out of range",
		because: "A log index is not a position in a slice: logs begin at index 1, and a message's entries begin " +
			"after PrevLogIndex. Index is unsigned, so subtracting too much wraps around.",
	},
	{
		text: "nil pointer",
		because: "A pointer is nil here. r.leader is set only on a leader, r.candidate only on a candidate, and a " +
			"lookup may find nothing: a leader has no entry for itself in r.leader.peers.",
	},
}

// ExplainPanic describes a panic, given its value and its stack.
func ExplainPanic(panicked string) (what, because string) {
	value, stack, _ := strings.Cut(panicked, "\n")
	what = "panics" + Where(stack) + ": " + value
	for _, p := range panics {
		if strings.Contains(value, p.text) {
			return what, p.because
		}
	}
	return what, "A server that panics is down, and the same input would stop it again after a restart."
}
