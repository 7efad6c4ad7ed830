package replica_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"dbdb/raft"
	"dbdb/raft/replica"
	"dbdb/rpc"
)

// FuzzAnyMessages gives one Raft server any series of messages, ticks and requests, and checks that it handles them and
// can then restart. The server is the replica n1. It has a real WAL, real snapshot files and a real store, on a
// simulated disk.
//
// Whatever indexes, terms and lengths the messages have, three properties must hold:
//
//   - The replica handles every message that decodes. It may panic only if another server breaks a safety
//     property, for example as the second leader of a term.
//   - The WAL accepts every Save. An error would stop the server, and stop it again after each restart.
//   - The server can restart after the script, even if the script ended with a panic.
func FuzzAnyMessages(f *testing.F) {
	f.Add(followerSeed(f))
	f.Add(leaderSeed(f))
	f.Add(snapshotSeed(f))
	f.Fuzz(func(t *testing.T, script []byte) {
		s := newFuzzServer(t)
		s.play(script)
		s.mustRestart()
	})
}

// A script is a sequence of steps. A step is one byte for its kind, followed by the length of its argument and
// by the argument. The saved corpus depends on the order of the kinds.
const (
	stepTicks     = iota // The argument's first byte is the number of ticks.
	stepSyncDisk         // The disk finishes all pending work. This step has neither a length nor an argument.
	stepClient           // The argument is one byte for the kind of request, and then a command or a server's ID.
	stepFailCalls        // All calls in flight fail. This step has neither a length nor an argument.

	// These steps deliver another server's request. The argument is the encoded request.
	stepRequestVote
	stepAppendEntries
	stepInstallSnapshot
	stepTimeoutNow
	stepReadIndex

	// These steps complete the oldest call of their kind. The argument is the encoded reply.
	stepRequestVoteReply
	stepAppendEntriesReply
	stepInstallSnapshotReply
	stepTimeoutNowReply
	stepReadIndexReply

	numStepKinds
)

// These are the kinds of request in a stepClient.
const (
	clientPropose = iota
	clientRead
	clientAddLearner
	clientRemoveServer
	clientTransferLeadership

	numClientKinds
)

const (
	lengthBytes     = 2 // An argument's length is a big-endian uint16.
	maxSteps        = 300
	maxTicksPerStep = 63
)

// play runs a script, with each step as a batch of its own. It stops early at a panic about a safety property.
func (s *fuzzServer) play(script []byte) {
	defer s.recoverSafetyPanic()
	for steps := 0; len(script) > 0 && steps < maxSteps; steps++ {
		kind := script[0] % numStepKinds
		script = script[1:]

		var arg []byte
		if kind != stepSyncDisk && kind != stepFailCalls {
			if len(script) < lengthBytes {
				return
			}
			arg, script = cutArgument(script)
		}
		s.runStep(kind, arg)
		s.flushAll()
	}
}

// cutArgument splits a script after the argument at its start. An overlong argument ends where the script ends.
func cutArgument(script []byte) (arg, rest []byte) {
	length := int(binary.BigEndian.Uint16(script))
	script = script[lengthBytes:]
	length = min(length, len(script))
	return slices.Clip(script[:length]), script[length:]
}

// cutFirstByte splits an argument after its first byte. An empty argument counts as a zero byte.
func cutFirstByte(arg []byte) (first byte, rest []byte) {
	if len(arg) == 0 {
		return 0, arg
	}
	return arg[0], arg[1:]
}

// recoverSafetyPanic records a panic with which the core reports that another server broke a safety property.
// Any other panic continues, and fails the test.
func (s *fuzzServer) recoverSafetyPanic() {
	value := recover()
	if value == nil {
		return
	}
	message := fmt.Sprint(value)
	isAboutSafety := strings.HasPrefix(message, "raft: Election Safety: ") ||
		strings.HasPrefix(message, "raft: State Machine Safety: ")
	if !isAboutSafety {
		panic(value)
	}
	s.safetyPanic = message
}

func (s *fuzzServer) runStep(kind byte, arg []byte) {
	switch kind {
	case stepTicks:
		ticks, _ := cutFirstByte(arg)
		for range ticks % (maxTicksPerStep + 1) {
			s.Tick()
			s.flushAll()
		}
	case stepSyncDisk:
		s.syncDisk()
	case stepClient:
		s.startClientRequest(arg)
	case stepFailCalls:
		s.failCallsInFlight()
	case stepRequestVote, stepAppendEntries, stepInstallSnapshot, stepTimeoutNow, stepReadIndex:
		s.deliverRequest(kind, arg)
	default:
		s.deliverReply(kind, arg)
	}
}

func (s *fuzzServer) startClientRequest(arg []byte) {
	kind, operand := cutFirstByte(arg)
	id := raft.NodeID("n2")
	if len(operand) > 0 {
		idLength := min(len(operand), raft.MaxNodeIDBytes-1)
		id = raft.NodeID(operand[:idLength])
	}

	switch kind % numClientKinds {
	case clientPropose:
		s.Propose(operand, func(replica.Result, error) {})
	case clientRead:
		s.Read(ignoreOutcome)
	case clientAddLearner:
		s.AddLearner(raft.Member{ID: id}, ignoreOutcome)
	case clientRemoveServer:
		s.RemoveServer(id, ignoreOutcome)
	case clientTransferLeadership:
		s.TransferLeadership(id, ignoreOutcome)
	}
}

// deliverRequest passes a request to the replica. Like the real transport, it drops a request that does not
// decode, or whose sender claims the replica's own ID.
func (s *fuzzServer) deliverRequest(kind byte, message []byte) {
	const ownID = "n1"
	switch kind {
	case stepRequestVote:
		args, err := rpc.Decode[raft.RequestVoteArgs](message)
		if err == nil && args.CandidateID != ownID {
			s.RequestVote(args, func(raft.RequestVoteReply) {})
		}
	case stepAppendEntries:
		args, err := rpc.Decode[raft.AppendEntriesArgs](message)
		if err == nil && args.LeaderID != ownID {
			s.AppendEntries(args, func(raft.AppendEntriesReply) {})
		}
	case stepInstallSnapshot:
		args, err := rpc.Decode[raft.InstallSnapshotArgs](message)
		if err == nil && args.LeaderID != ownID {
			s.InstallSnapshot(args, func(raft.InstallSnapshotReply) {})
		}
	case stepTimeoutNow:
		args, err := rpc.Decode[raft.TimeoutNowArgs](message)
		if err == nil && args.LeaderID != ownID {
			s.TimeoutNow(args, func(raft.TimeoutNowReply) {})
		}
	case stepReadIndex:
		args, err := rpc.Decode[raft.ReadIndexArgs](message)
		if err == nil && args.From != ownID {
			s.ReadIndex(args, func(raft.ReadIndexReply) {})
		}
	}
}

// deliverReply completes the oldest call of a kind, if the reply decodes and such a call is in flight.
func (s *fuzzServer) deliverReply(kind byte, message []byte) {
	calls := s.transport
	switch kind {
	case stepRequestVoteReply:
		reply, err := rpc.Decode[raft.RequestVoteReply](message)
		if err == nil && len(calls.votes) > 0 {
			takeOldest(&calls.votes).done(reply, nil)
		}
	case stepAppendEntriesReply:
		reply, err := rpc.Decode[raft.AppendEntriesReply](message)
		if err == nil && len(calls.appends) > 0 {
			takeOldest(&calls.appends).done(reply, nil)
		}
	case stepInstallSnapshotReply:
		reply, err := rpc.Decode[raft.InstallSnapshotReply](message)
		if err == nil && len(calls.chunks) > 0 {
			takeOldest(&calls.chunks).done(reply, nil)
		}
	case stepTimeoutNowReply:
		reply, err := rpc.Decode[raft.TimeoutNowReply](message)
		if err == nil && len(calls.timeoutNows) > 0 {
			takeOldest(&calls.timeoutNows).done(reply, nil)
		}
	case stepReadIndexReply:
		reply, err := rpc.Decode[raft.ReadIndexReply](message)
		if err == nil && len(calls.readIndexes) > 0 {
			takeOldest(&calls.readIndexes).done(reply, nil)
		}
	}
}

func (s *fuzzServer) failCallsInFlight() {
	errLost := errors.New("no reply")
	for _, call := range takeAll(&s.transport.votes) {
		call.done(raft.RequestVoteReply{}, errLost)
	}
	for _, call := range takeAll(&s.transport.appends) {
		call.done(raft.AppendEntriesReply{}, errLost)
	}
	for _, call := range takeAll(&s.transport.chunks) {
		call.done(raft.InstallSnapshotReply{}, errLost)
	}
	for _, call := range takeAll(&s.transport.timeoutNows) {
		call.done(raft.TimeoutNowReply{}, errLost)
	}
	for _, call := range takeAll(&s.transport.readIndexes) {
		call.done(raft.ReadIndexReply{}, errLost)
	}
}
