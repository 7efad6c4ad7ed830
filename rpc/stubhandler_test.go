package rpc

import "dbdb/raft"

// This file holds the Handler that stands in for a node behind the tests' server.

// A validator is a Raft request or reply.
type validator interface{ Validate() error }

// stubReadIndex is the index in every ReadIndex reply of a stubHandler.
const stubReadIndex = 7

// A stubHandler replies to every request at once, and with success. Its optional fields change that behavior.
type stubHandler struct {
	// inspect is called first for every request, with the ID that the request names as its sender.
	inspect func(request validator, from raft.NodeID)

	// These hooks decide whether and when to reply. Calling reply sends the usual successful reply.
	onAppendEntries   func(args raft.AppendEntriesArgs, reply func())
	onInstallSnapshot func(args raft.InstallSnapshotArgs, reply func())
}

// silentHandler never replies to AppendEntries or InstallSnapshot.
var silentHandler = stubHandler{
	onAppendEntries:   func(raft.AppendEntriesArgs, func()) {},
	onInstallSnapshot: func(raft.InstallSnapshotArgs, func()) {},
}

func (h stubHandler) RequestVote(args raft.RequestVoteArgs, done func(raft.RequestVoteReply)) {
	h.maybeInspect(args, args.CandidateID)
	done(raft.RequestVoteReply{Term: args.Term, VoteGranted: true})
}

func (h stubHandler) AppendEntries(args raft.AppendEntriesArgs, done func(raft.AppendEntriesReply)) {
	h.maybeInspect(args, args.LeaderID)
	success := raft.AppendEntriesReply{Term: args.Term, Success: true}
	if h.onAppendEntries != nil {
		h.onAppendEntries(args, func() { done(success) })
		return
	}
	done(success)
}

func (h stubHandler) InstallSnapshot(args raft.InstallSnapshotArgs, done func(raft.InstallSnapshotReply)) {
	h.maybeInspect(args, args.LeaderID)
	nextOffset := args.Offset + uint64(len(args.Data))
	success := raft.InstallSnapshotReply{Term: args.Term, Offset: nextOffset, Installed: args.Done}
	if h.onInstallSnapshot != nil {
		h.onInstallSnapshot(args, func() { done(success) })
		return
	}
	done(success)
}

func (h stubHandler) TimeoutNow(args raft.TimeoutNowArgs, done func(raft.TimeoutNowReply)) {
	h.maybeInspect(args, args.LeaderID)
	done(raft.TimeoutNowReply{Term: args.Term})
}

func (h stubHandler) ReadIndex(args raft.ReadIndexArgs, done func(raft.ReadIndexReply)) {
	h.maybeInspect(args, args.From)
	done(raft.ReadIndexReply{Success: true, Index: stubReadIndex})
}

func (h stubHandler) maybeInspect(request validator, from raft.NodeID) {
	if h.inspect != nil {
		h.inspect(request, from)
	}
}
