package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"dbdb/tests/mutants/mutant"
)

const runnerPackage = "dbdb/tests/study/learn/runner"

// compileFlags leave out inlining and debug information. With -linkshared, packages refer to each other's symbols by
// name, not by number, so a new closure in one package does not affect the others.
var compileFlags = []string{"-l", "-dwarf=false", "-linkshared"}

// compiler builds the runner by compiling only the changed packages, and linking. go build would also recompile their
// importers, which takes five times as long.
type compiler struct {
	ctx context.Context // cancels the go commands
	dir string          // holds the build's temporary files

	base     overlay           // of the last full build
	archives map[string]string // of that build, by import path
}

// build builds the runner with an overlay, and returns its path.
func (c *compiler) build(o overlay) (file string, err error) {
	if err := c.write(o); err != nil {
		return "", err
	}
	file = filepath.Join(c.dir, "runner")
	if c.base != nil {
		if err := c.relink(o, file); err == nil || !needsFullBuild.MatchString(err.Error()) {
			return file, err
		}
	}
	if err := c.buildAll(o); err != nil {
		return "", err
	}
	return file, c.relink(o, file)
}

// needsFullBuild matches the errors of a package that has a new import, method or field.
var needsFullBuild = regexp.MustCompile(`fingerprint mismatch|could not import|link: `)

func (c *compiler) write(o overlay) error {
	replace := map[string]string{}
	for file, text := range o {
		replace[file] = filepath.Join(c.dir, file)
		if err := errors.Join(os.MkdirAll(filepath.Dir(replace[file]), 0o700), os.WriteFile(replace[file], []byte(text), 0o600)); err != nil {
			return err
		}
	}
	text, err := json.Marshal(struct{ Replace map[string]string }{replace})
	return errors.Join(err, os.WriteFile(filepath.Join(c.dir, "overlay.json"), text, 0o600))
}

// buildAll compiles all packages, through Go's build cache. The caller must first write the overlay.
func (c *compiler) buildAll(o overlay) error {
	out, err := c.tool("list", "-buildvcs=false", "-gcflags=dbdb/...="+strings.Join(compileFlags, " "), "-overlay="+filepath.Join(c.dir, "overlay.json"),
		"-export", "-deps", "-f", "{{if .Export}}{{.ImportPath}}={{.Export}}{{end}}", runnerPackage)
	if err != nil {
		return err
	}
	c.base, c.archives = o, map[string]string{}
	for line := range strings.Lines(out) {
		name, archive, _ := strings.Cut(strings.TrimSpace(line), "=")
		c.archives[name] = archive
	}
	return nil
}

// relink compiles the packages whose overlay has changed, and links the runner. Linking fails if a package's
// export data has changed.
func (c *compiler) relink(o overlay, file string) error {
	archives := maps.Clone(c.archives)
	for _, dir := range mutant.CoursePackages {
		files, changed := c.sources(o, dir)
		if !changed {
			continue
		}
		config, err := c.importConfig(archives)
		if err != nil {
			return err
		}
		root, err := os.Getwd()
		if err != nil {
			return err
		}
		archives["dbdb/"+dir] = filepath.Join(c.dir, path.Base(dir)+".a")
		if _, err := c.tool(slices.Concat([]string{"tool", "compile", "-p=dbdb/" + dir, "-complete", "-pack", "-trimpath=" + c.dir + "=>" + root,
			"-importcfg=" + config, "-o=" + archives["dbdb/"+dir]}, compileFlags, files)...); err != nil {
			return err
		}
	}
	config, err := c.importConfig(archives)
	if err == nil {
		_, err = c.tool("tool", "link", "-s", "-w", "-importcfg="+config, "-o="+file, archives[runnerPackage])
	}
	return err
}

// sources returns the files of a package, in the order of go build.
func (c *compiler) sources(o overlay, dir string) (files []string, changed bool) {
	files, _ = filepath.Glob(dir + "/[^._]*.go")
	for file, text := range o {
		if path.Dir(file) == dir {
			files, changed = append(files, file), changed || text != c.base[file]
		}
	}
	slices.Sort(files)
	files = slices.DeleteFunc(slices.Compact(files), func(file string) bool { return strings.HasSuffix(file, "_test.go") })
	for k, file := range files {
		if _, isReplaced := o[file]; isReplaced {
			files[k] = filepath.Join(c.dir, file)
		}
	}
	return files, changed
}

func (c *compiler) importConfig(archives map[string]string) (file string, err error) {
	var b strings.Builder
	for name, archive := range archives {
		fmt.Fprintf(&b, "packagefile %s=%s\n", name, archive)
	}
	file = filepath.Join(c.dir, "importcfg")
	return file, os.WriteFile(file, []byte(b.String()), 0o600)
}

// noise matches the parts of a compiler message that would distract a student.
var noise = regexp.MustCompile(`(?m)^# .*\n|^(?:\.\./)+|^/|` + yoursPrefix)

// tool runs the go command. On failure, the error holds the command's output.
func (c *compiler) tool(args ...string) (string, error) {
	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(c.ctx, "go", args...)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // lets go remove its temporary files
	err := cmd.Run()
	switch {
	case c.ctx.Err() != nil:
		return "", context.Cause(c.ctx)
	case err == nil:
		return stdout.String(), nil
	case args[0] == "tool":
		stderr.WriteString(stdout.String())
	}
	if stderr.Len() == 0 {
		return "", err
	}
	return "", errors.New(noise.ReplaceAllString(strings.TrimSpace(stderr.String()), ""))
}
