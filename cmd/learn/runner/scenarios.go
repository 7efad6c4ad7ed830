package main

import "dbdb/tests/sim/play"

// scenarios show the harm of classic mistakes in a few steps, and with the concepts of the first chapters.
// The transcripts of tests/scripts need later concepts for that, and random scripts need hundreds of steps.
var scenarios = []play.Script{
	// Figure 8, with three servers and without crashes.
	{
		"cluster 3 term=3 n1=(1,2) n2=(1) n3=(1,3)",
		// n1 wins term 4, and replicates only its old entry 2@2 to n2.
		"timeout n1", "deliver RequestVote", "deliver RequestVoteReply",
		"deliver AppendEntries n1->n2", "deliver AppendEntriesReply",
		"deliver AppendEntries n1->n2", "deliver AppendEntriesReply",
		// n3 wins term 5 with the vote of n2, although it lacks that entry.
		"timeout n3", "deliver RequestVote n3->n2", "deliver RequestVoteReply",
	},
	// The conflicting entry of n2 has a later term than the leader's entry at that index.
	{"cluster 3 term=4 n1=(1,2,4) n2=(1,3) n3=(1,2)", "timeout n1", "settle"},
	// A client still waits at a deposed leader when another leader's entry is applied at its index.
	{
		"cluster 3", "timeout n1", "settle", "cut n1 n2 n3", "set n1 x=1", "timeout n2", "settle",
		// The request overtakes the heartbeat, which would have made n1 step down and answer its client first.
		"reconnect", "heartbeat n2", "deliver AppendEntries n2->n1",
	},
}
