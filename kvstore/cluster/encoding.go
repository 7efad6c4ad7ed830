package cluster

import (
	"encoding/binary"
	"encoding/json"
	"net/http"

	"dbdb/kvstore/api"
	"dbdb/raft"
	"dbdb/raft/replica"
)

// This file encodes peer requests and their responses.
//
// A request is one byte for the procedure, followed by the arguments. A response is an HTTP status
// in two bytes, followed by a body. Unless the status is 200, the body is an api.Problem in JSON.

func encodeRequest(p procedure, args []byte) []byte { return append([]byte{byte(p)}, args...) }

// decodeRequest splits a peer request into its procedure and its arguments. The message is never
// empty, because package rpc treats an empty request as a ping, and responds to it directly.
func decodeRequest(message []byte) (p procedure, args []byte) {
	return procedure(message[0]), message[1:]
}

func encodeReply(status int, body []byte) []byte {
	reply := binary.BigEndian.AppendUint16(nil, uint16(status))
	return append(reply, body...)
}

// ReadReply splits a peer's response into an HTTP status and a body.
func ReadReply(reply []byte) (status int, body []byte) {
	if len(reply) < 2 {
		return http.StatusInternalServerError, nil
	}
	return int(binary.BigEndian.Uint16(reply)), reply[2:]
}

// decodeError converts a peer's error response into a local error.
func decodeError(status int, body []byte) error {
	problem := &api.Problem{Status: status}
	_ = json.Unmarshal(body, problem) // a malformed body leaves Code empty
	switch problem.Code {
	case api.NoLeader.Code, api.NotMember.Code, api.Removed.Code, api.Stopping.Code:
		// The request had no effect, and another leader may be able to serve it.
		return raft.ErrNotLeader
	case api.OutcomeUnknown.Code, "":
		return raft.ErrOutcomeUnknown
	}
	return problem
}

// encodeResult returns the response body of the procedure applyCommand.
func encodeResult(result replica.Result) []byte {
	body := binary.AppendUvarint(nil, uint64(result.Index))
	body = binary.AppendUvarint(body, uint64(result.Term))
	return append(body, result.Value...)
}

// decodeResult is the inverse of encodeResult. If the body is malformed, it returns
// raft.ErrOutcomeUnknown, because the leader may have applied the command.
func decodeResult(body []byte) (replica.Result, error) {
	index, rest, hasIndex := cutUvarint(body)
	term, value, hasTerm := cutUvarint(rest)
	if !hasIndex || !hasTerm {
		return replica.Result{}, raft.ErrOutcomeUnknown
	}
	return replica.Result{Index: raft.Index(index), Term: raft.Term(term), Value: value}, nil
}

// cutUvarint returns the uvarint at the start of b, and the remaining bytes.
func cutUvarint(b []byte) (n uint64, rest []byte, ok bool) {
	n, size := binary.Uvarint(b)
	if size <= 0 {
		return 0, b, false
	}
	return n, b[size:], true
}
