package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// This file finds the Go toolchain, checks that this command supports it, and runs it.
//
// The edits (edits.go) make Go's runtime draw its random choices from a seed, and the overlay tells the go command to
// compile the edited copies in place of the toolchain's own files.

// prepareToolchain makes the go command's toolchain ready for an overlay, and returns its root folder. It fails if
// the edits do not support its release.
//
// It creates dir, the overlay's folder. If the toolchain is in the module cache, it also creates a link to the
// toolchain in dir, and returns that link as the root folder.
func prepareToolchain(dir string) (goroot string, err error) {
	settings, err := runGo(nil, "env", "GOVERSION", "GOROOT", "GOMODCACHE")
	if err != nil {
		return "", err
	}
	lines := strings.Split(settings, "\n") // go env prints one value per line, in the order of its arguments.
	version, goroot, moduleCache := lines[0], lines[1], lines[2]
	if err := checkSupported(version); err != nil {
		return "", err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	return linkOutsideModuleCache(goroot, moduleCache, dir)
}

// releasePattern finds "go1.27" in "go1.27.5".
var releasePattern = regexp.MustCompile(`^go\d+\.\d+`)

// checkSupported returns an error unless the edits are for this version's release.
func checkSupported(version string) error {
	if releasePattern.FindString(version) != supportedRelease {
		return fmt.Errorf("it needs %s, and this is %s", supportedRelease, version)
	}
	return nil
}

// linkOutsideModuleCache returns a path to goroot that an overlay may name. The go command keeps a downloaded toolchain
// in the module cache, and rejects an overlay for any path there, so such a toolchain gets a symbolic link in dir.
func linkOutsideModuleCache(goroot, moduleCache, dir string) (string, error) {
	cachePrefix := filepath.Clean(moduleCache) + string(filepath.Separator)
	if !strings.HasPrefix(goroot, cachePrefix) {
		return goroot, nil
	}
	link := filepath.Join(dir, "_goroot") // The underscore hides the link from the pattern "./...".
	// An earlier build may have left a link to another toolchain.
	if err := os.RemoveAll(link); err != nil {
		return "", err
	}
	err := os.Symlink(goroot, link)
	return link, err
}

// runGo runs the go command with further environment variables, and returns its output.
func runGo(env []string, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.Command("go", args...)
	cmd.Env = append(cmd.Environ(), env...)
	cmd.Stderr = &stderr
	output, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go %s: %w\n%s", args[0], err, &stderr)
	}
	return string(output), nil
}
