// Package gotool builds programs for the project's tools and tests, in a way that works on any user's machine.
package gotool

import (
	"context"
	"os"
	"os/exec"
	"strings"
)

// Build returns a go build command that writes a program to output. The arguments are further flags, and then the
// package.
//
// The program gets no stamp of its commit. Git refuses to read a checkout that another user owns, as in a container,
// and go build would then fail.
func Build(ctx context.Context, output string, args ...string) *exec.Cmd {
	build := exec.CommandContext(ctx, "go", "build", "-buildvcs=false", "-o", output)
	build.Args = append(build.Args, args...)
	return build
}

// BuildLikeMake is Build with the flags of make build, so that both builds share Go's build cache.
func BuildLikeMake(ctx context.Context, output, pkg string) *exec.Cmd {
	build := Build(ctx, output, "-trimpath", pkg)
	build.Env = append(build.Environ(), "CGO_ENABLED=0")
	return build
}

// MkdirTemp creates a temporary folder from which programs will run. Like the go command, it prefers GOTMPDIR, which
// users set if their usual temporary folder is small or forbids programs.
func MkdirTemp(pattern string) (string, error) {
	// Unlike os.Getenv, go env also knows a setting that was made with go env -w.
	parent, err := exec.Command("go", "env", "GOTMPDIR").Output()
	if err != nil {
		return "", err
	}
	return os.MkdirTemp(strings.TrimSpace(string(parent)), pattern)
}
