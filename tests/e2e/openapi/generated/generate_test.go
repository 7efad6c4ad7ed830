//go:build !generated

// Package generated tests a client that ogen generates from httpapi/openapi.yaml. It is a module of its own so
// that dbdb does not depend on the generator.
package generated

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestGeneratedClient generates the client in a temporary folder, and runs client_test.go with it.
func TestGeneratedClient(t *testing.T) {
	target := t.TempDir()
	runGo(t, "run", "github.com/ogen-go/ogen/cmd/ogen",
		"-config", "ogen.yml", "-loglevel", "error", "-package", "generated", "-target", target, "../../../../httpapi/openapi.yaml")
	runGo(t, "test", "-vet=off", "-tags=generated", "-overlay", overlay(t, target), "-timeout=5m", "-v")
}

// overlay returns a file with which the go command sees the files of a folder as part of this package.
func overlay(t *testing.T, dir string) string {
	files, err := os.ReadDir(dir)
	require.NoError(t, err)
	replace := map[string]string{}
	for _, file := range files {
		replace[file.Name()] = filepath.Join(dir, file.Name())
	}
	text, err := json.Marshal(struct{ Replace map[string]string }{replace})
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "overlay.json")
	require.NoError(t, os.WriteFile(path, text, 0o600))
	return path
}

// runGo runs a go command. It compiles the largest packages without optimization, because their code runs only
// for a moment. dbdb's own packages keep their flags, so that they come from the build cache.
func runGo(t *testing.T, command string, args ...string) {
	cmd := exec.CommandContext(t.Context(), "go", command, "-ldflags=-s")
	for _, packages := range []string{".", "github.com/ogen-go/...", "github.com/go-faster/...", "golang.org/x/tools/..."} {
		cmd.Args = append(cmd.Args, "-gcflags="+packages+"=-N -l -dwarf=false")
	}
	cmd.Args = append(cmd.Args, args...)
	cmd.Stdout = t.Output()
	cmd.Stderr = cmd.Stdout
	require.NoError(t, cmd.Run(), "go %s", command)
}
