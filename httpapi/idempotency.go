package httpapi

import (
	"errors"
	"net/http"
	"slices"

	"dbdb/kvstore"
	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
	"dbdb/raft"
)

const (
	idempotencyKeyHeader = "Idempotency-Key"
	positionHeader       = "Dbdb-Position"
	idempotencyHeader    = "Dbdb-Idempotency"

	maxIdempotencyKeyBytes = 128
)

// parseIdempotency reads the Idempotency-Key and position of a write. It returns the zero value if there is
// no key, if the cluster's version is too old for one, or if the operations change nothing.
func (s *Server) parseIdempotency(r *http.Request, operations []kvstore.Operation) (none kvstore.Idempotency, err error) {
	keys, positions := r.Header[idempotencyKeyHeader], r.Header[positionHeader]
	switch {
	case len(keys) == 0 && len(positions) == 0:
		return none, nil
	case len(keys) == 0 || len(positions) > 1:
		return none, api.InvalidIdempotency.Because("a write takes one %s, and only with an %s", positionHeader, idempotencyKeyHeader)
	}
	switch supported, err := s.cluster.HasVersion(r.Context(), kvstore.IdempotencyVersion); {
	case err != nil:
		s.cluster.CountFailedWrite(err)
		return none, err
	case !supported && len(positions) > 0: // its client relies on the key
		return none, api.OtherVersion.Because("idempotency keys need cluster version %d: run dbdb finalize; nothing was done", kvstore.IdempotencyVersion)
	case !supported:
		return none, nil
	}
	key := keys[0]
	if len(key) >= 2 && key[0] == '"' && key[len(key)-1] == '"' {
		key = key[1 : len(key)-1]
	}
	if len(keys) > 1 || key == "" || len(key) > maxIdempotencyKeyBytes {
		return none, api.InvalidIdempotency.Because("send one %s of 1 to %d bytes, such as a UUID", idempotencyKeyHeader, maxIdempotencyKeyBytes)
	}
	request := kvstore.Idempotency{ID: kvstore.NewRequestID(key, operations), Window: s.idempotencyWindow}
	if len(positions) > 0 {
		request.HasPosition = true
		request.Position, err = s.parsePosition(positions[0])
	}
	stale := hasCode(err, api.StalePosition)
	switch {
	case err != nil && !stale:
		return none, err
	case onlyChecks(operations):
		// Repeating checks is harmless. Storing their result is not: a token that may only read could evict the
		// results of other clients, whose retries would then be applied twice.
		return none, nil
	case stale:
		s.cluster.CountFailedWrite(raft.ErrOutcomeUnknown)
	}
	return request, err
}

func onlyChecks(operations []kvstore.Operation) bool {
	return !slices.ContainsFunc(operations, func(o kvstore.Operation) bool { return o.Op != kvstore.Check })
}

func hasCode(err error, kind api.Problem) bool {
	p, ok := errors.AsType[*api.Problem](err)
	return ok && p.Code == kind.Code
}

// parsePosition checks the cluster ID before the write is proposed. The state machine must not: recovery
// changes the ID, and replaying the log would then skip acknowledged writes.
func (s *Server) parsePosition(position string) (raft.Index, error) {
	index, ours, err := s.parseSince(position)
	switch {
	case err != nil || position == "":
		return 0, api.InvalidIdempotency.Because("%s %q is malformed: copy it from a response", positionHeader, cluster.Shorten(position))
	case !ours:
		return 0, api.StalePosition.Because("the position is from another cluster, or from before a recovery: %s", earlierAttempt)
	}
	return index, nil
}

const earlierAttempt = "this attempt was not applied, but an earlier one may have been"

// describeIdempotency says what became of a write's idempotency key.
func describeIdempotency(request kvstore.Idempotency, result kvstore.Result) string {
	switch {
	case request.Window == 0:
		return "ignored"
	case result.Replayed:
		return "replayed"
	}
	return "stored"
}

// setPosition offers a committed index for later keyed writes. Its presence tells clients that the cluster
// deduplicates.
func (s *Server) setPosition(h http.Header, committed raft.Index) {
	if info := s.backend.Info(); info.Version >= kvstore.IdempotencyVersion {
		h[positionHeader] = []string{clusterPrefix(info.Cluster) + "-" + decimal(committed)}
	}
}
