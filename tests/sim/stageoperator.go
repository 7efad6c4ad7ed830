package sim

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"dbdb/raft"
)

// This file lets a script send the operator's requests to the servers of a Stage: membership changes,
// upgrades and leadership transfers. The argument at is the number of the server that is asked.
//
// Each request to add or remove a server also sets a goal: the operator wants the server as a member,
// or does not. Stage.Finish checks that the cluster can reach the configuration with these members.

// Add asks one server to add another. Both arguments are server numbers. If the outcome is still
// unknown when Finish is called, the operator retries the request then.
func (s *Stage) Add(at, member int) {
	added := s.node(member)
	var undoGoal func()
	s.sendOperatorRequest(at, stageOperatorRequest{
		text: "add " + string(added.id),
		start: func(n *node, done func(error)) {
			undoGoal = s.setGoal(added, membershipGoal{member: true})
			n.replica.AddLearner(added.member(), done)
		},
		then: func(_ *node, err error) {
			if s.isRejected(err) {
				undoGoal()
			}
		},
	})
}

// Remove asks one server to remove another, or itself. Both arguments are server numbers.
func (s *Stage) Remove(at, member int) {
	removed := s.node(member)
	var undoGoal func()
	s.sendOperatorRequest(at, stageOperatorRequest{
		text: "remove " + string(removed.id),
		start: func(n *node, done func(error)) {
			undoGoal = s.setGoal(removed, membershipGoal{member: false})
			n.replica.RemoveServer(removed.id, done)
		},
		then: func(n *node, err error) {
			// If the server is no member anyway, the goal stays, although the request is rejected.
			if s.isRejected(err) && !errors.Is(err, raft.ErrUnknownMember) {
				undoGoal()
			}
			if !s.w.checker.isStopped { // A stopped checker does not know the committed configurations.
				s.w.onRemovalResult(n, removed, err)
			}
		},
	})
}

// Raise tells a leader to raise the cluster version.
func (s *Stage) Raise(at int) {
	s.sendOperatorRequest(at, stageOperatorRequest{
		text:  "raise the version",
		start: func(n *node, done func(error)) { n.replica.RaiseVersion(scriptedVersion, done) },
	})
}

// Transfer tells a leader to transfer its leadership to another server.
func (s *Stage) Transfer(at, to int) {
	target := s.node(to).id
	s.sendOperatorRequest(at, stageOperatorRequest{
		text:  "transfer to " + string(target),
		start: func(n *node, done func(error)) { n.replica.TransferLeadership(target, done) },
	})
}

// stageOperatorRequest is a request of the operator on a Stage.
type stageOperatorRequest struct {
	text  string                          // describes the request, as in "remove n3"
	start func(n *node, done func(error)) // passes the request to server n
	then  func(n *node, err error)        // if set, is called with the result
}

// sendOperatorRequest sends a request to a server, and reports the result when the request ends.
func (s *Stage) sendOperatorRequest(at int, request stageOperatorRequest) {
	s.doIfUp(at, func(n *node) {
		start := func(done func(error)) { request.start(n, done) }
		finish := func(err error) {
			result := operatorResultText(err)
			line := fmt.Sprintf("operator: %s at %s: %s", request.text, n.id, result)
			s.reportResponse(n, line, Response{Request: request.text, Result: result})
			if request.then != nil {
				request.then(n, err)
			}
		}
		s.w.sendOperatorRequest(n, start, finish)
	})
}

// operatorResultText returns "done", or the error without the name of its package.
func operatorResultText(err error) string {
	if err == nil {
		return "done"
	}
	text := strings.TrimPrefix(err.Error(), "raft: ")
	return strings.TrimPrefix(text, "replica: ")
}

// isRejected reports whether err means that an operator's request certainly had no effect. It
// returns false once Finish has begun, so that the goals no longer change during recovery.
func (s *Stage) isRejected(err error) bool {
	return s.w.isScripted() && err != nil && !errors.Is(err, raft.ErrOutcomeUnknown)
}

// membershipGoal records whether one request of the operator wants a server to be a member. Finish
// brings about the latest goal for each server.
type membershipGoal struct{ member bool }

// setGoal records that the operator wants server n to be a member, or not to be one. If the request
// is rejected, the caller calls undo, and the latest of the remaining goals applies again.
func (s *Stage) setGoal(n *node, goal membershipGoal) (undo func()) {
	if s.goals[n] == nil {
		// The first goal is the server's initial state. It is never undone.
		s.goals[n] = []*membershipGoal{{member: n.wanted}}
	}
	s.goals[n] = append(s.goals[n], &goal)
	n.wanted = goal.member
	return func() {
		remaining := slices.DeleteFunc(s.goals[n], func(g *membershipGoal) bool { return g == &goal })
		s.goals[n] = remaining
		n.wanted = remaining[len(remaining)-1].member
	}
}

// keepOneMember makes the operator want one server, if the script has asked to remove all servers. No
// cluster could reach that goal, because a leader refuses to remove the last voter.
func (s *Stage) keepOneMember() {
	first := slices.IndexFunc(s.w.nodes, func(n *node) bool { return !n.wiped })
	if len(s.w.wantedNodes()) == 0 && first >= 0 {
		s.w.nodes[first].wanted = true
	}
}
