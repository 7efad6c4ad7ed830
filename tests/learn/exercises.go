package main

// exercise is a rule of Figure 2 to write.
type exercise struct {
	rule  string // its function in raft/rules.go
	box   string // of Figure 2
	words string // the paper's words in Go
	stub  string // what an empty function returns
	// scripts are played first, so that each common mistake meets the transcript that shows it best.
	scripts []string
	hint    string
	why     string // the shipped body is as it is
	puzzle  int    // of tests/playground in which this rule is missing; 0 if there is none
}

var exercises = []exercise{
	{
		rule:    "observeTerm",
		box:     `"All Servers", rule 2`,
		words:   "r.currentTerm, r.votedFor, nobody; r.becomeFollower(nobody) converts to a follower that knows no leader yet.",
		scripts: []string{"01-election/04"},
		hint:    "A new term begins without a vote: which field must be reset?",
		why:     "votedFor is reset only when the term changes, so a server votes at most once per term. That ensures Election Safety: at most one leader per term.",
	},
	{
		rule:    "startElection",
		box:     `"Candidates", rule 1`,
		words:   "r.currentTerm, r.votedFor, r.cfg.ID is this server; r.resetElectionTimer().",
		scripts: []string{"01-election/01", "01-election/02"},
		hint:    "There are three steps in the sentence above the function, and each is a line.",
		why:     "A candidate votes for itself, so it cannot vote for another candidate in this term. Package replica sends the RequestVote RPCs once that vote is durable.",
	},
	{
		rule:    "vote",
		box:     `"RequestVote RPC"`,
		words:   "r.currentTerm, r.votedFor (nobody is null), a.Term, a.CandidateID; r.isUpToDate(a) compares the logs.",
		stub:    "false",
		scripts: []string{"01-election/01", "01-election/02", "01-election/13", "01-election/10", "03-commit/05"},
		hint:    `Record a granted vote in votedFor. "Followers", rule 2, also requires r.resetElectionTimer().`,
		why:     "Only a granted vote resets the election timer: a candidate that cannot win must not delay one that can. No line waits for the disk, as package replica holds each reply until the vote is durable.",
	},
	{
		rule:    "isUpToDate",
		box:     `"RequestVote RPC", rule 2, and §5.4.1`,
		words:   "r.log.lastIndex(), r.log.lastTerm(); a.LastLogIndex and a.LastLogTerm are the candidate's.",
		stub:    "true",
		scripts: []string{"01-election/10", "01-election/11", "01-election/01"},
		hint:    "First compare the terms of the last entries. Only if they are equal does the length count.",
		why:     `This election restriction ensures Leader Completeness: a new leader has every committed entry. "At least as up-to-date" includes equal logs. Otherwise servers with the same log could elect no leader.`,
		puzzle:  2,
	},
	{
		rule:    "countVote",
		box:     `"Candidates", rule 2`,
		words:   "r.candidate.votes[id] is a map to bool, r.Configuration().majority(func(voter NodeID) bool) reports whether a quorum (a majority of voters) satisfies the predicate; r.won() ends the election.",
		scripts: []string{"01-election/01", "01-election/09"},
		hint:    "Record the voter. Then call majority with a predicate that looks up each voter.",
		why:     "Votes are a set, not a counter: the network may duplicate a reply, and a server that has left the cluster does not count.",
		puzzle:  1,
	},
	{
		rule:    "appendAsLeader",
		box:     `"Leaders", rule 2`,
		words:   "r.append(Entry{Index: …, Term: …, Kind: kind, Data: data}), r.log.lastIndex(), r.currentTerm.",
		scripts: []string{"02-replication/01"},
		hint:    "The new entry follows the last one, and has the term of the leader that creates it.",
		why:     "An entry keeps this term forever, whichever leader replicates it later. Index and term therefore identify an entry. This is the basis of Log Matching: logs that share an entry are identical up to it.",
	},
	{
		rule:  "store",
		box:   `"AppendEntries RPC", rules 2 to 5`,
		words: "r.log.matches(index, term), r.log.lastIndex(), r.truncate(index) deletes that entry and all that follow, r.append(entries...), r.setCommitIndex(index) sets commitIndex and what depends on it; a has the arguments, and an entry its Index and Term.",
		stub:  "true",
		scripts: []string{
			"02-replication/01", "02-replication/05", "02-replication/03", "03-commit/09", "02-replication/04", "02-replication/06",
			"00-lessons/04",
		},
		hint:   "Skip the entries that the log already has. At the first one that it lacks, truncate the log if there is a conflict, and append the rest. The last new entry is at PrevLogIndex + the number of entries. In a heartbeat there are none, and commitIndex never decreases.",
		why:    "A follower truncates only on a conflict: a delayed request may end before entries that it has already acknowledged. It commits only up to the last new entry, because later entries may differ from the leader's.",
		puzzle: 6,
	},
	{
		rule:    "matched",
		box:     `"Leaders", rule 3, if successful`,
		words:   "p.nextIndex and p.matchIndex are those of the follower.",
		scripts: []string{"02-replication/01", "02-replication/12"},
		hint:    "The follower has all entries up to last, so the next one to send is last+1, unless later ones are already in flight.",
		why:     "A successful reply never lowers either index. Replies may be reordered, and replication is pipelined: the leader sends without waiting for replies, so nextIndex may already be ahead.",
	},
	{
		rule:    "advanceCommitIndex",
		box:     `"Leaders", rule 4`,
		words:   "n := r.majorityHas() is the highest N that a majority of matchIndex[i] has reached; r.commitIndex, r.log.term(n), r.currentTerm; r.setCommitIndex(n) sets commitIndex and what depends on it.",
		scripts: []string{"03-commit/01", "03-commit/06"},
		hint:    "There are three conditions in the sentence, and majorityHas is one of them.",
		why:     "Figure 8 shows why the term matters: an entry of an old term can be on a quorum and still be overwritten, by a server whose last entry is of a later term. An entry of the leader's own term on a quorum prevents that, and commits all before it.",
		puzzle:  10,
	},
}
