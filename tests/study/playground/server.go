package main

import (
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing/fstest"

	"dbdb/tests/sim/play"
)

// This file is the HTTP server. It serves the web UI's files, and runs the scripts that the web UI
// posts to /play.

// maxScriptBytes limits the body of a request. Real scripts are far smaller.
const maxScriptBytes = 1 << 20

type server struct {
	*http.ServeMux
	mu      sync.Mutex // guards camera
	camera  play.Camera
	mutants mutantCores
}

// newServer returns a server whose code pane shows the Go files in sources.
func newServer(sources fs.FS) *server {
	s := &server{ServeMux: http.NewServeMux(), mutants: mutantCores{cores: map[string]*mutantCore{}}}
	s.Handle("GET /", http.FileServer(http.Dir("tests/study/playground/page")))
	s.Handle("GET /raft/", http.FileServerFS(sources))
	for name, load := range dataFiles(sources) {
		s.HandleFunc("GET /"+name, func(w http.ResponseWriter, _ *http.Request) { respondJSON(w, load) })
	}
	s.HandleFunc("POST /play", func(w http.ResponseWriter, r *http.Request) {
		text, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxScriptBytes))
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		first, _ := strconv.Atoi(r.FormValue("first")) // Without a number, the response has all steps.
		respondJSON(w, func() (any, error) {
			return s.film(play.Request{Script: string(text), First: first}, r.FormValue("mutant"))
		})
	})
	return s
}

// snapshotSources copies the source files of package raft into memory. Events refer to line numbers in
// the compiled code, so the code pane must not show edits that are made while the server runs.
func snapshotSources() fstest.MapFS {
	files := fstest.MapFS{}
	paths, _ := filepath.Glob("raft/*.go")
	for _, path := range paths {
		if text, err := os.ReadFile(path); err == nil {
			files[filepath.ToSlash(path)] = &fstest.MapFile{Data: text}
		}
	}
	return files
}

// film runs a script and returns its film. If a mutant is named, the script runs on that mutant's core.
// Otherwise it runs in this process, where a debugger can stop it.
func (s *server) film(request play.Request, mutant string) (any, error) {
	if mutant != "" {
		return s.mutants.film(mutant, request)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.camera.Serve(request), nil
}

func respondJSON(w http.ResponseWriter, load func() (any, error)) {
	value, err := load()
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	if err := json.NewEncoder(w).Encode(value); err != nil {
		fmt.Fprintln(os.Stderr, "playground:", err) // The browser has probably disconnected.
	}
}
