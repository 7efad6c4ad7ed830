package httpapi

import (
	"errors"
	"net/http"

	"dbdb/kvstore"
	"dbdb/kvstore/cluster"
)

// What is wrong with a request, so that nothing was done. Package cluster has the errors of a cluster
// that cannot carry one out.
var (
	invalidJSON      = cluster.NewProblem(400, "invalid_json", "Invalid JSON")
	invalidUTF8      = cluster.NewProblem(400, "invalid_utf8", "Invalid UTF-8")
	notAString       = cluster.NewProblem(400, "not_a_string", "Not a string")
	unknownField     = cluster.NewProblem(400, "unknown_field", "Unknown field")
	duplicateField   = cluster.NewProblem(400, "duplicate_field", "Duplicate field")
	unknownOp        = cluster.NewProblem(400, "unknown_op", "Unknown op")
	missingKey       = cluster.NewProblem(400, "missing_key", "Missing key")
	invalidBase64    = cluster.NewProblem(400, "invalid_base64", "Invalid base64")
	missingValue     = cluster.NewProblem(400, "missing_value", "Missing value")
	unexpectedValue  = cluster.NewProblem(400, "unexpected_value", "Unexpected value")
	duplicateKey     = cluster.NewProblem(400, "duplicate_key", "Duplicate key")
	invalidCondition = cluster.NewProblem(400, "invalid_condition", "Invalid condition")
	invalidTTL       = cluster.NewProblem(400, "invalid_ttl", "Invalid ttl")
	invalidQuery     = cluster.NewProblem(400, "invalid_query", "Invalid query")
	partialBody      = cluster.NewProblem(400, "partial_body", "Partial body")
	invalidTarget    = cluster.NewProblem(400, "invalid_target", "Invalid target")

	unauthorized = cluster.NewProblem(401, "unauthorized", "Unauthorized")
	crossOrigin  = cluster.NewProblem(403, "cross_origin", "Cross-origin request")
	foreignHost  = cluster.NewProblem(403, "foreign_host", "Foreign host")
	notFound     = cluster.NewProblem(404, "not_found", "Not found")
	unknownKey   = cluster.NewProblem(404, "unknown_key", "Unknown key")
	badMethod    = cluster.NewProblem(405, "method_not_allowed", "Method not allowed")
	notText      = cluster.NewProblem(406, "not_text", "Not text")
	slowRequest  = cluster.NewProblem(408, "request_timeout", "Request timeout")

	noTTL           = cluster.NewProblem(409, "no_ttl", "No ttl")
	conditionFailed = cluster.NewProblem(412, "condition_failed", "Condition failed")
	bodyTooLarge    = cluster.NewProblem(413, "body_too_large", "Body too large")
	keyTooLarge     = cluster.NewProblem(413, "key_too_large", "Key too large")
	valueTooLarge   = cluster.NewProblem(413, "value_too_large", "Value too large")
	listTooLarge    = cluster.NewProblem(413, "list_too_large", "List too large")
	encodedBody     = cluster.NewProblem(415, "encoded_body", "Encoded body")
)

// explain returns what an error means to a client.
func (s *Server) explain(err error) *cluster.Problem {
	switch {
	case errors.Is(err, kvstore.ErrEmptyKey):
		return missingKey.Because("the key is missing or empty")
	case errors.Is(err, kvstore.ErrKeyTooLarge):
		return keyTooLarge.Because("the key is larger than %d bytes", kvstore.MaxKeyBytes)
	case errors.Is(err, kvstore.ErrValueTooLarge):
		return valueTooLarge.Because("the value is larger than %d bytes", kvstore.MaxValueBytes)
	case errors.Is(err, kvstore.ErrKeyTwice):
		return duplicateKey.Because("%v", err)
	case errors.Is(err, kvstore.ErrListTooLarge):
		return listTooLarge.Because("the transaction exceeds %d bytes, counting keys, values and %d bytes per operation", kvstore.MaxListBytes, kvstore.OperationBytes)
	}
	return s.cluster.Explain(err)
}

// fail answers a request with its error.
func (s *Server) fail(w http.ResponseWriter, err error) {
	p := s.explain(err)
	if p.Status == http.StatusServiceUnavailable || p.Status == http.StatusTooManyRequests {
		w.Header().Set("Retry-After", "1")
	}
	reply(w, p.Status, problemType, cluster.JSON(p))
}
