package httpapi

import (
	"errors"
	"net/http"

	"dbdb/kvstore"
	"dbdb/kvstore/api"
	"dbdb/raft"
)

// apply answers POST /apply: {"op":"set","key":…,"value":…} or {"op":"del","key":…}, or a list.
// It checks the whole command first: every server must be able to apply what is in the log.
func (s *Server) apply(w http.ResponseWriter, r *http.Request) error {
	if _, err := parseQuery(r.URL.RawQuery); err != nil {
		return err
	}
	body, err := s.body(w, r)
	if err != nil {
		return err
	}
	count := countOperations(body)
	release, err := s.admitWrite(r.Context(), len(body), count)
	if err != nil {
		return err
	}
	defer release()
	operations, err := s.parseOperations(body, count)
	if err != nil {
		return err
	}
	if _, err := s.change(w, r, operations); err != nil {
		return err
	}
	w.Header()["Content-Length"] = noLength
	w.WriteHeader(http.StatusOK)
	return nil
}

// change applies operations under the request's precondition, and returns their log index, which it also
// reports in the response headers.
func (s *Server) change(w http.ResponseWriter, r *http.Request, operations []kvstore.Operation) (raft.Index, error) {
	if err := s.authorize(r, operations...); err != nil {
		return 0, err
	}
	if err := addCondition(r.Header, operations); err != nil {
		return 0, err
	}
	request, err := s.parseIdempotency(r, operations)
	if err != nil {
		return 0, err
	}
	cmd, err := kvstore.Encode(kvstore.Command{Operations: operations, Idempotency: request})
	if err != nil {
		return 0, err
	}
	s.logRequest("write")
	res, leader, err := s.cluster.Write(r.Context(), cmd)
	if err != nil {
		return 0, err
	}
	result, err := kvstore.DecodeResult(res.Index, res.Value)
	switch {
	case err != nil:
		return 0, err
	case result.Outcome == kvstore.StalePosition:
		return 0, api.StalePosition.Because("the position is outside the last %d keyed writes: %s", request.Window, earlierAttempt)
	case result.Outcome > kvstore.ConditionFailed: // a bug: the command was valid when it was encoded
		return 0, errors.New("the state machine rejected a command that this node had validated")
	}
	h := w.Header()
	if r.Header[idempotencyKeyHeader] != nil {
		h[idempotencyHeader] = []string{describeIdempotency(request, result)}
		s.setPosition(h, res.Index)
	}
	if result.Outcome == kvstore.ConditionFailed {
		return 0, failedCondition(operations[result.Operation], result.Index)
	}
	values := []string{decimal(result.Index), decimal(res.Term), leader.Name()}
	h["Dbdb-Index"], h["Dbdb-Term"], h["Dbdb-Leader"] = values[0:1:1], values[1:2:2], values[2:3:3]
	s.logWriteResponse(result.Index, res.Index, res.Term)
	return result.Index, nil
}
