package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"

	"dbdb/tests/mutants/mutant"
	"dbdb/tests/sim/play"
)

// This file runs the scripts of puzzles. A puzzle's bug is a change to the source of the Raft code,
// so each puzzle needs a binary of its own, which runs as a child process. A first reading can skip
// this file.

// mutantCores holds the running child processes, by the name of their mutant.
type mutantCores struct {
	mu    sync.Mutex
	cores map[string]*mutantCore
}

// mutantCore is a running instance of the program in the directory core.
type mutantCore struct {
	process *exec.Cmd
	scripts *json.Encoder // writes to the standard input of the process
	films   *json.Decoder // reads from the standard output of the process
}

// film runs a script on the named mutant's core, and returns the film as JSON. The first call for a
// mutant builds and starts the core.
func (m *mutantCores) film(name string, request play.Request) (json.RawMessage, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	core := m.cores[name]
	if core == nil {
		var err error
		core, err = startMutantCore(name)
		if err != nil {
			return nil, err
		}
		m.cores[name] = core
	}
	film, err := core.film(request)
	if err != nil {
		// The process has probably crashed. The next call starts a new one.
		delete(m.cores, name)
		core.process.Process.Kill()
		return nil, errors.Join(err, core.process.Wait())
	}
	return film, nil
}

func (c *mutantCore) film(request play.Request) (json.RawMessage, error) {
	if err := c.scripts.Encode(request); err != nil {
		return nil, err
	}
	var film json.RawMessage
	err := c.films.Decode(&film)
	return film, err
}

func startMutantCore(name string) (*mutantCore, error) {
	dir, err := os.MkdirTemp("", "playground")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir) // A started process keeps running after its binary is removed.

	file := filepath.Join(dir, "core.exe") // Windows needs the suffix.
	if err := buildCore(file, name); err != nil {
		return nil, err
	}
	core := exec.Command(file)
	core.Stderr = os.Stderr
	in, err := core.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := core.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := core.Start(); err != nil {
		return nil, err
	}
	return &mutantCore{process: core, scripts: json.NewEncoder(in), films: json.NewDecoder(out)}, nil
}

// buildCore compiles the program in the directory core into file. If name is not empty, the build
// includes that mutant's bug. env holds additional environment variables for go build.
func buildCore(file, name string, env ...string) error {
	args := []string{"build", "-trimpath", "-ldflags=-s -w", "-o", file}
	if name != "" {
		all, err := mutant.Load(mutant.Catalog, nil)
		if err != nil {
			return err
		}
		k := slices.IndexFunc(all, func(m mutant.Mutant) bool { return m.Name == name })
		if k < 0 {
			return fmt.Errorf("there is no mutant %q", name)
		}
		overlay, err := all[k].Overlay()
		if err != nil {
			return err
		}
		defer os.RemoveAll(overlay)
		args = append(args, "-overlay", filepath.Join(overlay, "overlay.json"))
	}
	args = append(args, "./tests/study/playground/core")
	build := exec.Command("go", args...)
	build.Env = append(os.Environ(), env...)
	out, err := build.CombinedOutput()
	if err != nil {
		return fmt.Errorf("go build: %w\n%s", err, out)
	}
	return nil
}
