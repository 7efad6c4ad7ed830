package run

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"

	"dbdb/kvstore/api"
	"dbdb/tests/partition/history"
)

// This file defines what an HTTPClient returns for a request, with helpers that read the conventions of dbdb's API.

// Response is a finished request of an HTTPClient. Its Op has the times and the outcome, and serves as evidence if the
// response violates a guarantee.
type Response struct {
	history.Op
	Status int // the HTTP status, or noResponse unless a whole response arrived
	Header http.Header
	Body   string
}

// noResponse is the Status of a request that timed out, or whose connection failed.
const noResponse = 0

// In these headers, a node names the leader that it knows, and that leader's term.
const (
	leaderHeader = "Dbdb-Leader"
	termHeader   = "Dbdb-Term"
)

// readFrom reads and closes an HTTP response. A response whose body breaks off counts as no response.
func (r *Response) readFrom(stream *http.Response) {
	defer stream.Body.Close()
	body, err := io.ReadAll(stream.Body)
	if err != nil {
		return
	}
	r.Status = stream.StatusCode
	r.Header = stream.Header
	r.Body = string(body)
}

// Code returns the API's error code from the body, or "" if the body is not an error of the API.
func (r Response) Code() string {
	var problem api.Problem
	_ = json.Unmarshal([]byte(r.Body), &problem) // Any other body leaves the code empty.
	return problem.Code
}

// Leadership returns a text such as "node1 in term 3", or "" if the node knew no leader.
func (r Response) Leadership() string {
	leader := r.Header.Get(leaderHeader)
	if leader == "" {
		return ""
	}
	return leader + " in term " + r.Header.Get(termHeader)
}

// leader returns the node that the response names as the leader, if it names a node of the cluster.
func (r Response) leader() (node int, ok bool) {
	var number int
	_, err := fmt.Sscanf(r.Header.Get(leaderHeader), "node%d", &number)
	if err != nil {
		return 0, false
	}
	return number - 1, true // Node 0 has the name node1.
}

// Number returns the value of a numeric header, or 0 if the header is missing. The number may be quoted, as in
// an ETag.
func (r Response) Number(header string) uint64 {
	digits := strings.Trim(r.Header.Get(header), `"`)
	n, _ := strconv.ParseUint(digits, 10, 64) // An empty string yields 0.
	return n
}
