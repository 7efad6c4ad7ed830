package httpapi

import (
	"net/http"
	"strings"

	"dbdb/kvstore"
	"dbdb/kvstore/api"
)

const (
	queuePath      = "/v1/queue"
	maxWaiterBytes = 64
	// maxQueueWaits leaves half of a follower's calls to its leader for writes, such as the release.
	maxQueueWaits = 2048
)

// pollQueue serves POST /v1/queue, which orders the waiters for a lock.
func (s *Server) pollQueue(w http.ResponseWriter, r *http.Request) error {
	params, err := parseQueueRequest(r, "key", "waiter", "wait")
	if err != nil {
		return err
	}
	key, waiter, wait := params["key"], params["waiter"], params["wait"] == "true"
	if wait {
		if !s.queueWaits.TryAcquire(1) {
			return api.Busy.Because("this node has reached its limit of %d waiting lock clients", maxQueueWaits)
		}
		defer s.queueWaits.Release(1)
		release, err := s.admitLongRequest(r)
		if err != nil {
			return err
		}
		defer release()
	}
	turn, at, err := s.cluster.AwaitTurn(r.Context(), key, waiter, wait)
	if err != nil {
		return err
	}
	s.setPosition(w.Header(), at) // saves the waiter a round trip during its turn
	return replyWith(w, map[string]bool{"turn": turn}, nil)
}

// leaveQueue serves DELETE /v1/queue, with which a waiter that gives up lets the next one pass.
func (s *Server) leaveQueue(w http.ResponseWriter, r *http.Request) error {
	params, err := parseQueueRequest(r, "key", "waiter")
	if err != nil {
		return err
	}
	if err := s.cluster.LeaveQueue(r.Context(), params["key"], params["waiter"]); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// parseQueueRequest returns the parameters of a request, among which are a valid key and waiter.
func parseQueueRequest(r *http.Request, known ...string) (map[string]string, error) {
	params, err := parseQuery(r.URL.RawQuery, known...)
	if err != nil {
		return nil, err
	}
	if err := validateKey(params["key"]); err != nil {
		return nil, err
	}
	waiter := params["waiter"]
	if waiter == "" || len(waiter) > maxWaiterBytes || strings.Contains(waiter, " ") || r.ContentLength != 0 {
		return nil, api.InvalidQuery.Because("send no body, and a unique waiter of 1 to %d bytes without spaces, such as a UUID", maxWaiterBytes)
	}
	return params, nil
}

func validateKey(key string) error {
	return (&kvstore.Operation{Op: kvstore.Del, Key: []byte(key)}).Validate()
}
