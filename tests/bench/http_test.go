package main

import (
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// dialFake connects to a server that gives every request the same answer.
func dialFake(t *testing.T, status int, found, body string) conn {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Dbdb-Found", found)
		w.WriteHeader(status)
		_, _ = w.Write([]byte(body))
	}))
	t.Cleanup(s.Close)
	conns, err := dialHTTP(s.Listener.Addr().String(), 1, time.Second)
	require.NoError(t, err)
	t.Cleanup(conns[0].close)
	return conns[0]
}

func TestGetTellsAnEmptyValueFromAMissingKey(t *testing.T) {
	for _, want := range []bool{true, false} {
		found := map[bool]string{true: "true", false: "false"}[want]
		value, got, err := dialFake(t, 200, found, "{\"data\":\"\"}\n").get("x")
		require.NoError(t, err)
		assert.Equal(t, want, got)
		assert.Empty(t, value)
	}
}

func TestGetUnescapesTheValue(t *testing.T) {
	value, _, err := dialFake(t, 200, "true", `{"data":"\"Zoë\"\n"}`+"\n").get("x")
	require.NoError(t, err)
	assert.Equal(t, "\"Zoë\"\n", value)
}

func TestConnectionReadsOneChunkedResponseAfterAnother(t *testing.T) {
	large := strings.Repeat("x", 100_000) // net/http sends a body of this size in chunks.
	c := dialFake(t, 200, "true", `{"data":"`+large+"\"}\n")
	for range 2 {
		value, _, err := c.get("x")
		require.NoError(t, err)
		assert.Equal(t, large, value)
	}
}

// Another write may follow one that was certainly not done.
func TestOnlySomeErrorsMeanThatAWriteWasNotDone(t *testing.T) {
	for status, notDone := range map[int]bool{503: true, 429: true, 504: false, 500: false} {
		err := dialFake(t, status, "", "why\n").set("x", "23")
		require.ErrorContains(t, err, "why")
		assert.Equal(t, notDone, errors.Is(err, errNotDone), "status %d", status)
	}
	conns, err := dialHTTP("localhost:1", 1, time.Second)
	require.NoError(t, err)
	assert.ErrorIs(t, conns[0].set("x", "23"), errNotDone, "no server listens")
}

// A late answer would be taken for that of the next request.
func TestAConnectionIsClosedAfterATimeout(t *testing.T) {
	ln, err := net.Listen("tcp", "localhost:0")
	require.NoError(t, err)
	defer func() { _ = ln.Close() }()
	conns, err := dialHTTP(ln.Addr().String(), 1, 500*time.Millisecond) // enough to connect on a busy machine
	require.NoError(t, err)
	for range 2 {
		err := conns[0].set("x", "23")
		require.Error(t, err)
		assert.NotErrorIs(t, err, errNotDone, "the request was sent")
		accepted, err := ln.Accept()
		require.NoError(t, err)
		defer func() { _ = accepted.Close() }()
	}
}
