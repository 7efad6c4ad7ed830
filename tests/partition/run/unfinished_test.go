package run

import (
	"net/http"
	"testing"

	"dbdb/tests/partition/history"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests the report about workloads that do not finish.

// Of three workloads, one finishes, one hangs in an HTTP request, and one hangs in the Go client. The violation must
// name the two workloads that hang, and the call in which each hangs.
func TestClientsThatHangAreNamed(t *testing.T) {
	const (
		endlessWatch = "/v1/kv?watch=true"
		allKeys      = ""
		noTimeout    = 0
	)
	finish := func(e *Env) {
		c := e.NewHTTPClient(noGuarantee, "reader", onlyNode, noTimeout)
		c.Send(http.MethodGet, "/v1/status", "")
	}
	hangInRequest := func(e *Env) {
		c := e.NewHTTPClient(noGuarantee, "watcher", onlyNode, noTimeout)
		c.Send(http.MethodGet, endlessWatch, "")
	}
	hangInGoClient := func(e *Env) {
		faultless := &ClientLink{}
		c := e.NewClient(onlyNode, faultless)
		for range c.Watch(e.Ctx, allKeys) {
			// The watch ends only when the run is aborted.
		}
	}

	// The guarantees serve only as names for the workloads.
	result := runWithoutFaults(t, map[string]func(*Env){
		history.TTLs:    finish,
		history.Watches: hangInRequest,
		history.Locks:   hangInGoClient,
	})

	violation := result.Violation(history.Progress)
	require.NotNil(t, violation)
	assert.Regexp(t, `did not finish.*: locks, watches$`, violation.Summary)
	require.Len(t, violation.Ops, 2)
	goCall, request := violation.Ops[0], violation.Ops[1]
	// The call hangs in a closure of the client's method watch. Whether the closure's name also has "Watch" depends on
	// the release of Go.
	assert.Regexp(t, `[Ww]atch.*called at unfinished_test.go:\d+`, goCall.Text)
	assert.Equal(t, "GET "+endlessWatch, request.Text)
}
