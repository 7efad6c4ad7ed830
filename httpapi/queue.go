package httpapi

import (
	"net/http"
	"strings"

	"dbdb/kvstore/api"
)

// This file serves lock queues.
//
// A lock is an ordinary key, which a client acquires with a conditional write. The lock's queue only
// decides which waiter tries next: that waiter has the turn. The queue is in the leader's memory and
// not in the log. The queue provides fairness, but mutual exclusion never depends on it.

const (
	queuePath      = "/v1/queue"
	maxWaiterBytes = 64
	// maxQueueWaits limits the polls with wait=true on one node. On a follower, each such poll is an
	// RPC in flight to the leader, and package rpc allows 4096 RPCs in flight. This limit leaves half
	// of that capacity for writes, such as the write that releases the lock.
	maxQueueWaits = 2048
)

// pollQueue serves POST /v1/queue. It adds the waiter to the key's queue, unless the waiter is already
// there, and responds with whether the waiter has the turn. With wait=true, it waits a few seconds
// for the turn before it responds with false.
func (s *Server) pollQueue(w http.ResponseWriter, r *http.Request) error {
	params, err := parseQueueRequest(r, "key", "waiter", "wait")
	if err != nil {
		return err
	}
	wait := params["wait"] == "true"
	if wait {
		admitted := s.queueWaits.TryAcquire(1)
		if !admitted {
			return api.Busy.Because("this node has reached its limit of %d waiting lock clients", maxQueueWaits)
		}
		defer s.queueWaits.Release(1)
		release, err := s.longRequests.Admit(r)
		if err != nil {
			return err
		}
		defer release()
	}
	// If a waiting client disconnects, the context ends, and AwaitTurn makes the waiter leave the queue.
	hasTurn, applied, err := s.cluster.AwaitTurn(r.Context(), params["key"], params["waiter"], wait)
	if err != nil {
		return err
	}
	// The waiter acquires the lock with a keyed write, which needs a position. Sending a position now
	// saves the waiter a round trip during its turn.
	s.setPosition(w.Header(), applied)
	replyJSON(w, pollResponse{Turn: hasTurn})
	return nil
}

type pollResponse struct {
	Turn bool `json:"turn"`
}

// leaveQueue serves DELETE /v1/queue. A waiter that gives up sends this request. Otherwise it would
// hold up the waiters behind it until it timed out.
func (s *Server) leaveQueue(w http.ResponseWriter, r *http.Request) error {
	params, err := parseQueueRequest(r, "key", "waiter")
	if err != nil {
		return err
	}
	err = s.cluster.LeaveQueue(r.Context(), params["key"], params["waiter"])
	if err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// parseQueueRequest returns the query parameters of a request, after validating its key and its waiter.
func parseQueueRequest(r *http.Request, knownParams ...string) (map[string]string, error) {
	params, err := parseQuery(r.URL.RawQuery, knownParams...)
	if err != nil {
		return nil, err
	}
	if err := validateKey(params["key"]); err != nil {
		return nil, err
	}
	waiter := params["waiter"]
	isValid := waiter != "" && len(waiter) <= maxWaiterBytes && !strings.Contains(waiter, " ")
	if !isValid {
		return nil, api.InvalidQuery.Because("send a unique waiter of 1 to %d bytes without spaces, such as a UUID", maxWaiterBytes)
	}
	return params, nil
}
