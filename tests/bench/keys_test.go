package main

import (
	"encoding/json/jsontext"
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func kind(err error) string {
	w := &wrongAnswer{}
	_ = errors.As(err, &w)
	return w.kind
}

func TestValueIsAJSONDocumentOfTheGivenSize(t *testing.T) {
	for size := defaultValueBytes; size <= 400; size++ {
		document := value(499_999, 12_345, size)
		require.Len(t, document, size)
		require.True(t, jsontext.Value(document).IsValid(), document) // IsValid also rejects invalid UTF-8.
		require.Contains(t, document, "\n")
		require.Contains(t, document, "ë")
	}
}

func TestCheckFindsWrongAnswers(t *testing.T) {
	const key, acked, sent = 1, 2, 3
	for answer, want := range map[string]string{
		value(key, 1, defaultValueBytes): "stale",
		value(key, 2, defaultValueBytes): "",
		value(key, 3, defaultValueBytes): "",
		value(key, 4, defaultValueBytes): "invented",
		value(0, 2, defaultValueBytes):   "invented",
		"":                               "invented",
		`{"key":1,"write":2,`:            "invented",
		`{"key":1,"write":-2,`:           "invented",
		strings.Replace(value(key, 2, defaultValueBytes), "ë", "e", 1): "invented",
		value(key, 2, defaultValueBytes) + "x":                         "invented",
	} {
		assert.Equal(t, want, kind(newKeys(0, defaultValueBytes).check(key, answer, true, acked, sent)), "%q", answer)
	}
	assert.Equal(t, "lost", kind(newKeys(0, defaultValueBytes).check(key, "", false, acked, sent)))
	assert.NoError(t, newKeys(0, defaultValueBytes).check(key, "", false, 0, sent), "no write was acknowledged")
}

// fakeServer is a map that can forget writes which it acknowledged.
type fakeServer struct {
	mu      sync.Mutex
	values  map[string]string
	writes  int
	forgets int // every how many writes; 0: none
}

func (s *fakeServer) set(key, value string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.writes++; s.forgets == 0 || s.writes%s.forgets != 0 {
		s.values[key] = value
	}
	return nil
}

func (s *fakeServer) get(key string) (string, bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	value, found := s.values[key]
	return value, found, nil
}

func (s *fakeServer) close() {}

func clientsOf(s *fakeServer, n int) (clients []*client) {
	for range n {
		clients = append(clients, &client{conns: []conn{s}})
	}
	return clients
}

func TestReadingBackFindsForgottenWrites(t *testing.T) {
	// Of the 2,000 writes the server forgets none, some second ones, or all.
	for forgets, want := range map[int]string{0: "", 1999: "stale", 1: "lost"} {
		clients, ks := clientsOf(&fakeServer{values: map[string]string{}, forgets: forgets}, 7), newKeys(1000, defaultValueBytes)
		for range 2 {
			require.NoError(t, finish(t.Context(), ks.each(clients, ks.write), false))
		}
		assert.Equal(t, want, kind(finish(t.Context(), ks.each(clients, ks.read), true)), "every %d", forgets)
	}
}

func TestReadersNoticeWhenTheServerForgetsAWrite(t *testing.T) {
	s, ks := &fakeServer{values: map[string]string{}}, newKeys(100, defaultValueBytes)
	clients := clientsOf(s, 3)
	require.NoError(t, finish(t.Context(), ks.each(clients, ks.write), false))
	s.forgets = 1
	writer := startLoad(t.Context(), []func() error{ks.slowSets(clients[0])}, loadOptions{})
	assert.Equal(t, "stale", kind(finish(t.Context(), ks.gets(clients[1:]), false)))
	_, err := writer.stop()
	assert.NoError(t, err)
}

func TestEachKeyHasOneWriter(t *testing.T) {
	ks, owner := newKeys(100, defaultValueBytes), map[string]int{}
	var clients []*client
	var servers []*fakeServer
	for range 7 {
		s := &fakeServer{values: map[string]string{}}
		servers, clients = append(servers, s), append(clients, clientsOf(s, 1)...)
	}
	for w, set := range ks.sets(clients) {
		for range 200 {
			require.NoError(t, set())
		}
		for key := range servers[w].values {
			assert.NotContains(t, owner, key)
			owner[key] = w
		}
	}
	assert.Greater(t, len(owner), 90)
}
