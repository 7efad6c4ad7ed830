package api

import (
	"fmt"

	"dbdb/raft"
)

// This file defines the error response, and lists all error codes. Read it first.

// Problem is an error response in the format of RFC 9457. Programs should test Code, which is stable.
// Title and Detail are human-readable text.
type Problem struct {
	Title  string `json:"title"`
	Status int    `json:"status"` // the HTTP status code
	Code   string `json:"code"`
	Detail string `json:"detail"`

	// Key and Index are set if a condition failed. Index is the index that the key actually had.
	Key   *string     `json:"key,omitempty"`
	Index *raft.Index `json:"index,omitempty"`
	// Command is a shell command that removes the obstacle to a rejected join. Detail quotes it.
	Command string `json:"command,omitempty"`
	// Scope lists the token's permissions, separated by spaces, if the request exceeded them.
	Scope string `json:"scope,omitempty"`
}

// NewProblem returns a Problem without a Detail. The method Because adds the Detail.
func NewProblem(status int, code, title string) Problem {
	return Problem{Status: status, Code: code, Title: title}
}

func (p *Problem) Error() string { return p.Detail }

// Because returns a copy of p with a formatted Detail.
func (p Problem) Because(format string, args ...any) *Problem {
	p.Detail = fmt.Sprintf(format, args...)
	return &p
}

// These are all the errors of the API. Compare them by code, as in p.Code == api.NoLeader.Code.
//
// A status of 4xx, 503 or 507 means that the request had no effect. A status of 504 means that its
// outcome is unknown. A client that confuses the two cases loses writes or applies them twice.
var (
	InvalidJSON        = NewProblem(400, "invalid_json", "Invalid JSON")
	InvalidUTF8        = NewProblem(400, "invalid_utf8", "Invalid UTF-8")
	NotAString         = NewProblem(400, "not_a_string", "Not a string")
	UnknownField       = NewProblem(400, "unknown_field", "Unknown field")
	DuplicateField     = NewProblem(400, "duplicate_field", "Duplicate field")
	UnknownOp          = NewProblem(400, "unknown_op", "Unknown op")
	MissingKey         = NewProblem(400, "missing_key", "Missing key")
	InvalidBase64      = NewProblem(400, "invalid_base64", "Invalid base64")
	MissingValue       = NewProblem(400, "missing_value", "Missing value")
	UnexpectedValue    = NewProblem(400, "unexpected_value", "Unexpected value")
	DuplicateKey       = NewProblem(400, "duplicate_key", "Duplicate key")
	InvalidCondition   = NewProblem(400, "invalid_condition", "Invalid condition")
	InvalidTTL         = NewProblem(400, "invalid_ttl", "Invalid ttl")
	InvalidIdempotency = NewProblem(400, "invalid_idempotency", "Invalid idempotency key or position")
	InvalidQuery       = NewProblem(400, "invalid_query", "Invalid query")
	PartialBody        = NewProblem(400, "partial_body", "Partial body")
	InvalidTarget      = NewProblem(400, "invalid_target", "Invalid target")
	InvalidJoiner      = NewProblem(400, "invalid_joiner", "Invalid joiner")
	Unauthorized       = NewProblem(401, "unauthorized", "Unauthorized")
	PermissionDenied   = NewProblem(403, "permission_denied", "Permission denied")
	CrossOrigin        = NewProblem(403, "cross_origin", "Cross-origin request")
	ForeignHost        = NewProblem(403, "foreign_host", "Foreign host")
	NotFound           = NewProblem(404, "not_found", "Not found")
	UnknownKey         = NewProblem(404, "unknown_key", "Unknown key")
	UnknownMember      = NewProblem(404, "unknown_member", "Unknown member")
	MethodNotAllowed   = NewProblem(405, "method_not_allowed", "Method not allowed")
	NotText            = NewProblem(406, "not_text", "Not text")
	RequestTimeout     = NewProblem(408, "request_timeout", "Request timeout")
	NoTTL              = NewProblem(409, "no_ttl", "No ttl")
	NameTaken          = NewProblem(409, "name_taken", "Name taken")
	OtherCluster       = NewProblem(409, "other_cluster", "Other cluster")
	AddressTaken       = NewProblem(409, "address_taken", "Address taken")
	UsedTwice          = NewProblem(409, "used_twice", "Data directory used twice")
	WrongAddress       = NewProblem(409, "wrong_address", "Wrong address")
	OtherVersion       = NewProblem(409, "other_version", "Other version")
	LeaderUnreachable  = NewProblem(409, "leader_unreachable", "Leader unreachable")
	TooManyMembers     = NewProblem(409, "too_many_members", "Too many members")
	LastVoter          = NewProblem(409, "last_voter", "Last voter")
	WouldLoseQuorum    = NewProblem(409, "would_lose_quorum", "Would lose the quorum")
	NotAVoter          = NewProblem(409, "not_a_voter", "Not a voter")
	NoOtherVoter       = NewProblem(409, "no_other_voter", "No other voter")
	OtherLeader        = NewProblem(409, "other_leader", "Other leader")
	ConditionFailed    = NewProblem(412, "condition_failed", "Condition failed")
	BodyTooLarge       = NewProblem(413, "body_too_large", "Body too large")
	KeyTooLarge        = NewProblem(413, "key_too_large", "Key too large")
	ValueTooLarge      = NewProblem(413, "value_too_large", "Value too large")
	ListTooLarge       = NewProblem(413, "list_too_large", "Transaction too large")
	EncodedBody        = NewProblem(415, "encoded_body", "Encoded body")
	Busy               = NewProblem(429, "busy", "Busy")

	Internal          = NewProblem(500, "internal", "Internal error")
	NotMember         = NewProblem(503, "not_member", "Not a member")
	Removed           = NewProblem(503, "removed", "Removed")
	NoLeader          = NewProblem(503, "no_leader", "No leader")
	NotDone           = NewProblem(503, "not_done", "Not done")
	ConfigurationBusy = NewProblem(503, "configuration_busy", "Configuration busy")
	NoTransfer        = NewProblem(503, "no_transfer", "Leadership transfer failed")
	Stopping          = NewProblem(503, "stopping", "Stopping")
	OutcomeUnknown    = NewProblem(504, "outcome_unknown", "Outcome unknown")
	StalePosition     = NewProblem(504, "stale_position", "Stale position")
	QuotaExceeded     = NewProblem(507, "quota_exceeded", "Storage quota exceeded")
)
