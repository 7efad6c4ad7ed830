package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	"dbdb/tests/mutants/mutant"
)

// This file starts the playground during the course.

// ownPlay is the address of the playground's Play on the student's functions.
const ownPlay = "#own/run"

// buildPlayground compiles the playground into dir, and returns the command that runs it. Unless isOwn is set,
// the build hides the student's functions, which may be empty or may not compile.
func buildPlayground(ctx context.Context, dir string, isOwn bool) (*exec.Cmd, error) {
	page := exec.Command(filepath.Join(dir, "playground.exe")) // Windows needs the suffix.
	page.Stdout, page.Stderr = os.Stdout, os.Stderr
	build := exec.CommandContext(ctx, "go", "build", "-buildvcs=false", "-o", page.Path)
	if !isOwn {
		overlay, err := mutant.Mutant{}.Overlay()
		if err != nil {
			return nil, err
		}
		defer os.RemoveAll(overlay)
		build.Args = append(build.Args, "-overlay", filepath.Join(overlay, "overlay.json"))
		page.Args = append(page.Args, "-shipped")
	}
	build.Args = append(build.Args, "./tests/study/playground")
	if out, err := build.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("go build: %w\n%s", err, out)
	}
	return page, nil
}

// runPlayground runs the playground on the shipped code, until it ends or a signal arrives.
func runPlayground(args []string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	dir, err := os.MkdirTemp("", "playground")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	page, err := buildPlayground(ctx, dir, false)
	if err != nil {
		return err
	}
	page.Args = append(page.Args, args...)
	if err := page.Start(); err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = page.Process.Kill() })
	return page.Wait()
}

// open opens the playground at an address.
func (s *student) open(address string) error {
	progress("Compiling the playground …")
	defer progress("")
	s.closePage()
	page, err := buildPlayground(s.judge.ctx, s.judge.dir, strings.HasPrefix(address, "#own/"))
	if err != nil {
		return err
	}
	page.Args = append(page.Args, "-http", "localhost:0", "-open", address)
	page.Stdout = s.out
	s.page = page
	return page.Start()
}

// closePage ends the server of the playground.
func (s *student) closePage() {
	if s.page != nil && s.page.Process != nil {
		_ = s.page.Process.Kill()
		_ = s.page.Wait()
	}
	s.page = nil
}
