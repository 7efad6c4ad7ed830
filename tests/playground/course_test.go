package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestTheCodePaneSpoilsNoExercise(t *testing.T) {
	const header = "func (r *Raft) vote(a RequestVoteArgs) bool {\n"
	const rules = "func (r *Raft) _(t Term) { // observeTerm is in exercises.go\n}\n" + header + "\tr.votedFor = theAnswer\n}\n"
	v := visit(t, serveHere(t))
	for name, c := range map[string]struct{ exercises, shown string }{
		"not begun": {"package raft\n", "raft/election.go"},
		"empty":     {header + "\t// Your code here.\n\treturn false\n}\n", "raft/election.go"},
		"written":   {header + "\tr.votedFor = mine\n}\n", "r.votedFor = mine"},
	} {
		s := newServer()
		for file, text := range map[string]string{"rules.go": rules, "exercises.go": c.exercises} {
			s.HandleFunc("GET /raft/"+file, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, text) })
		}
		server := httptest.NewServer(s)
		t.Cleanup(server.Close)
		v.Visit(server.URL + "/#free/2/cluster+3/timeout+n1/deliver+RequestVote+n1-%3En2")
		v.Await("Boolean(document.querySelector('#code pre'))")
		assert.Contains(t, v.Text("#code"), c.shown, name)
		assert.NotContains(t, v.Text("#code"), "theAnswer", name)
	}
}
