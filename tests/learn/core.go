package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"dbdb/tests/mutants/mutant"
)

// corePackage plays scripts, each time its input has one.
const corePackage = "./tests/playground/core"

// compiler compiles cores with other rules.
type compiler struct {
	ctx      context.Context // of the tools
	dir      string          // for its files
	archives string          // of all packages in a core with the shipped rules, a line each
}

// quickly leaves out what makes programs fast.
const quickly = "-gcflags=dbdb/...=-l -dwarf=false"

func newCompiler(ctx context.Context, shipped source) (c compiler, err error) {
	c.ctx = ctx
	if c.dir, err = os.MkdirTemp("", "learn"); err != nil {
		return c, err
	}
	overlay, err := c.overlay(shipped.uniform())
	if err != nil {
		return c, err
	}
	c.archives, err = c.tool("list", quickly, overlay, "-export", "-deps", "-f", "{{if .Export}}packagefile {{.ImportPath}}={{.Export}}{{end}}", corePackage)
	return c, err
}

// tool runs a command of Go. Its output is the error if it fails.
func (c compiler) tool(args ...string) (string, error) {
	cmd := exec.CommandContext(c.ctx, "go", args...)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // then it removes its own files
	out, err := cmd.CombinedOutput()
	if c.ctx.Err() != nil {
		return "", context.Cause(c.ctx)
	}
	if err != nil {
		return "", errors.New(packageLine.ReplaceAllString(strings.TrimSpace(string(out)), ""))
	}
	return string(out), nil
}

var packageLine = regexp.MustCompile(`(?m)^# .*\n`)

// overlay returns the argument of go build that puts these rules in the place of those in the file.
func (c compiler) overlay(rules source) (string, error) {
	text, overlay := filepath.Join(c.dir, "rules.go"), filepath.Join(c.dir, "overlay.json")
	replace, _ := json.Marshal(map[string]any{"Replace": map[string]string{mutant.RulesFile: text}})
	return "-overlay=" + overlay, errors.Join(os.WriteFile(text, []byte(rules), 0o600), os.WriteFile(overlay, replace, 0o600))
}

// build makes a core with these rules.
func (c compiler) build(name string, rules source) (file string, err error) {
	root, err := os.Getwd()
	if err != nil {
		return "", err
	}
	file = filepath.Join(c.dir, name)
	if c.replaceRaft(root, file, rules) == nil {
		return file, nil
	}
	// There is a mistake, or something new of which the other packages have to know.
	overlay, err := c.overlay(source("//line "+root+"/"+mutant.RulesFile+":1\n") + rules)
	if err == nil {
		_, err = c.tool("build", quickly, overlay, "-o", file, corePackage)
	}
	return file, err
}

// replaceRaft compiles only package raft, and links the others as they are: they need not know what its
// functions do. go build would compile them all, and take four times as long.
func (c compiler) replaceRaft(root, file string, rules source) error {
	config, archive, text := filepath.Join(c.dir, "importcfg"), filepath.Join(c.dir, "raft.a"), filepath.Join(c.dir, "rules.go")
	archives := regexp.MustCompile(`(?m)^(packagefile dbdb/raft=).*`).ReplaceAllString(c.archives, "${1}"+archive)
	err := errors.Join(os.WriteFile(config, []byte(archives), 0o600), os.WriteFile(text, []byte(rules.uniform()), 0o600))
	if err != nil {
		return err
	}
	compile := []string{"tool", "compile", "-p=dbdb/raft", "-complete", "-l", "-dwarf=false", "-pack", "-trimpath=" + c.dir + "=>" + root + "/raft", "-importcfg=" + config, "-o=" + archive}
	sources, _ := filepath.Glob("raft/*.go")
	for _, path := range sources {
		if path == mutant.RulesFile {
			path = text
		}
		if !strings.HasSuffix(path, "_test.go") {
			compile = append(compile, path)
		}
	}
	if _, err := c.tool(compile...); err != nil {
		return err
	}
	_, core, _ := strings.Cut(archives, "packagefile dbdb/tests/playground/core=")
	core, _, _ = strings.Cut(core, "\n")
	_, err = c.tool("tool", "link", "-s", "-w", "-importcfg="+config, "-o="+file, core)
	return err
}

// core is a running program.
type core struct {
	process *exec.Cmd
	scripts *json.Encoder
	films   *json.Decoder
	errors  strings.Builder
}

func start(file string, env ...string) (*core, error) {
	c := &core{process: exec.Command(file)}
	c.process.Env, c.process.Stderr = append(os.Environ(), env...), &c.errors
	in, err := c.process.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := c.process.StdoutPipe()
	if err != nil {
		return nil, err
	}
	c.scripts, c.films = json.NewEncoder(in), json.NewDecoder(out)
	return c, c.process.Start()
}

func (c *core) stop() {
	_ = c.process.Process.Kill()
	_ = c.process.Wait()
}

// patience is far more than any play takes.
const patience = 3 * time.Second

var crash = regexp.MustCompile(`(?m)^(?:panic|fatal error): .*`)

// play returns the film of a script. If there is none, the core has ended.
func (c *core) play(script string) (f film, err error) {
	timer := time.AfterFunc(patience, func() { _ = c.process.Process.Kill() })
	if err = c.scripts.Encode(script); err == nil {
		err = c.films.Decode(&f)
	}
	switch isLate := !timer.Stop(); {
	case isLate:
		return f, fmt.Errorf("timed out after %v: is there an infinite loop?", patience)
	case err != nil:
		_ = c.process.Wait()
		return f, errors.New(cmp.Or(crash.FindString(c.errors.String()), err.Error()))
	}
	return f, nil
}
