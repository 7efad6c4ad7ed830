package sim

import "dbdb/raft"

// This file lists the statement behind each of Raft's rules and each debug log line, so that a printed run, the
// playground and the timelines can point to the code. An entry names a file, a method in that file, and a part of the
// statement's text. places.go finds the line. If you change such a statement, make lint tells you
// which entry to update.
//
// For example, the entry for RuleVoteGranted selects the first line that contains "r.votedFor = " in the method
// vote of raft/rules.go.

// ruleStatements has the statement that implements each rule. RuleLostEntries has none, because leaders
// and followers follow it in different methods.
var ruleStatements = map[raft.Rule]Statement{
	raft.RuleApply:          {"raft/raft.go", "advanceLastApplied", "r.lastApplied +="},
	raft.RuleHigherTerm:     {"raft/rules.go", "observeTerm", "r.currentTerm = "},
	raft.RuleTimeout:        {"raft/election.go", "tickElection", "r.ElectionTimeout("},
	raft.RuleCampaign:       {"raft/rules.go", "startElection", "r.currentTerm"},
	raft.RuleWonElection:    {"raft/rules.go", "countVote", "r.won("},
	raft.RuleLostElection:   {"raft/follower.go", "follow", "r.becomeFollower("},
	raft.RuleElectionFailed: {"raft/election.go", "tickElection", "r.ElectionTimeout("},
	raft.RulePropose:        {"raft/rules.go", "appendAsLeader", "r.append("},
	raft.RuleMatch:          {"raft/rules.go", "matched", "p.matchIndex = "},
	raft.RuleBacktrack:      {"raft/leader.go", "handleRejection", "r.backtrack("},
	raft.RuleCommit:         {"raft/rules.go", "advanceCommitIndex", "r.setCommitIndex("},
	raft.RuleVoteStaleTerm:  {"raft/rules.go", "vote", "return false"},
	raft.RuleVoteGranted:    {"raft/rules.go", "vote", "r.votedFor = "},
	raft.RuleVoteRefused:    {"raft/rules.go", "vote", "r.isUpToDate("},
	raft.RuleAppendStale:    {"raft/follower.go", "receiveAppendEntries", "return"},
	raft.RuleAppendMismatch: {"raft/rules.go", "store", "return false"},
	raft.RuleTruncate:       {"raft/rules.go", "store", "r.truncate("},
	raft.RuleAppend:         {"raft/rules.go", "store", "r.append("},
	raft.RuleFollowCommit:   {"raft/rules.go", "store", "r.setCommitIndex("},

	raft.RulePreVote:         {"raft/prevote.go", "becomePreCandidate", "r.requestPreVotes("},
	raft.RulePreVoteGranted:  {"raft/prevote.go", "handlePreVote", "true)"},
	raft.RulePreVoteRefused:  {"raft/prevote.go", "handlePreVote", "r.rejectCandidate("},
	raft.RulePreVoteDeferred: {"raft/slowelection.go", "refusesForSlowElection", "r.awaitsSlowElection("},
	raft.RuleLateVote:        {"raft/slowelection.go", "resumeSlowElection", "r.candidate.votes"},
	raft.RuleGiveWay:         {"raft/slowelection.go", "giveUpSlowElection", "r.becomeFollower("},
	raft.RuleLeaderDown:      {"raft/leaderdown.go", "PeerDown", "r.electionTimeout"},
	raft.RuleLeaderKnown:     {"raft/inputs.go", "HandleRequestVote", "r.hearsLeader("},
	raft.RuleNewLeader:       {"raft/follower.go", "follow", "r.leaderID != leader"},
	raft.RuleNoop:            {"raft/leader.go", "startLeading", "EntryNoop"},
	raft.RuleQuorumLost:      {"raft/inputs.go", "tickLeader", "r.hasLostQuorum("},
	raft.RuleCommitStalled:   {"raft/inputs.go", "tickLeader", "r.isStalled("},

	raft.RuleSnapshotTaken:     {"raft/snapshot.go", "Compact", "r.log.compact("},
	raft.RuleSnapshotSent:      {"raft/leader.go", "replicate", "r.sendSnapshot("},
	raft.RuleSnapshotAccepted:  {"raft/snapshot_leader.go", "handleInstalled", "r.installed("},
	raft.RuleSnapshotStale:     {"raft/snapshot_follower.go", "HandleInstallSnapshot", "return"},
	raft.RuleSnapshotChunk:     {"raft/snapshot_follower.go", "HandleInstallSnapshot", "in.offset +="},
	raft.RuleSnapshotInstalled: {"raft/snapshot_follower.go", "FinishSnapshot", "r.installSnapshot("},

	raft.RuleConfigAppend:   {"raft/raft.go", "Configuration", "return"},
	raft.RuleConfigRollback: {"raft/follower.go", "truncate", "r.dropConfigurations("},
	raft.RuleCaughtUp:       {"raft/learner.go", "promoteLearner", "m.Role = Voter"},
	raft.RuleRemove:         {"raft/removal_leader.go", "RemoveServer", "r.appendConfiguration("},
	raft.RuleRemovedLeader:  {"raft/removal_leader.go", "stepDownIfRemoved", "r.becomeFollower("},
	raft.RuleVersion:        {"raft/version.go", "RaiseVersion", "c.Version = "},
	raft.RuleToldRemoved:    {"raft/removal_notice.go", "acceptRemoval", "reportedRemoval"},
	raft.RuleForeignLeader:  {"raft/bootstrap.go", "refusesLeaderOfAnotherCluster", "r.isOfAnotherCluster("},

	raft.RuleTransfer:     {"raft/transfer.go", "TransferLeadership", "r.leader.transfer = "},
	raft.RuleTimeoutNow:   {"raft/transfer.go", "HandleTimeoutNow", "r.becomeCandidate("},
	raft.RuleTransferOver: {"raft/transfer.go", "tickTransfer", "r.leader.transfer = "},

	raft.RuleReadWaits:     {"raft/read.go", "startReadRound", "r.committedInTerm("},
	raft.RuleReadRound:     {"raft/read.go", "confirmReads", "r.sendReadRound("},
	raft.RuleReadConfirmed: {"raft/read.go", "finishReadRound", "r.effects.Reads = "},
	raft.RuleReadAtOnce:    {"raft/read.go", "ReadIndexAtOnce", "return r.commitIndex"},
}

// logStatements has the statement behind each line that a server logs at debug level. A key names the
// line's attribute "event", and the function that logs the line.
var logStatements = map[string]Statement{
	"request in change":               {"httpapi/apply.go", "change", "s.cluster.Write("},
	"condition in change":             {"httpapi/apply.go", "change", "failedCondition("},
	"response in change":              {"httpapi/apply.go", "change", "setWriteHeaders("},
	"request in read":                 {"httpapi/get.go", "read", "s.cluster.ClientRead("},
	"response in get":                 {"httpapi/get.go", "get", "if wantsJSON {"},
	"response in getValue":            {"httpapi/kv.go", "getValue", "s.streams.Value("},
	"forward in forward":              {"kvstore/cluster/write.go", "forward", "s.callPeer("},
	"result in forward":               {"kvstore/cluster/write.go", "forward", "decodeResult("},
	"no-result in forward":            {"kvstore/cluster/write.go", "forward", "return result, err"},
	"forwarded in dispatch":           {"kvstore/cluster/peer.go", "dispatch", "s.propose("},
	"send in AppendEntries":           {"raft/leader.go", "sendEntries", "r.sendAppendEntries("},
	"sync in writeQueue":              {"raft/node/logwriter.go", "writeQueue", "w.log.Save("},
	"vote in RequestVote":             {"raft/inputs.go", "HandleRequestVoteReply", "HandleRequestVoteReply("},
	"request-read-index in ReadIndex": {"raft/replica/reads.go", "requestReadIndex", "p.sendReadIndex("},
	"read-index in ReadIndex":         {"raft/replica/reads.go", "handleReadIndexReply", "reply.Index"},
}
