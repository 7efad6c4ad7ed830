package gotool

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/tests/testkit"
)

// writeGoEnv makes a setting with go env -w, in a file that only this test uses.
func writeGoEnv(t *testing.T, name, value string) {
	t.Setenv("GOENV", filepath.Join(t.TempDir(), "env"))
	t.Setenv(name, "")
	testkit.Run(t, exec.Command("go", "env", "-w", name+"="+value))
}

func TestMkdirTempKnowsASettingOfGoEnv(t *testing.T) {
	parent := t.TempDir()
	writeGoEnv(t, "GOTMPDIR", parent)

	dir, err := MkdirTemp("test")

	require.NoError(t, err)
	assert.Equal(t, parent, filepath.Dir(dir))
}

func TestCommandIgnoresGOFLAGSOfGoEnv(t *testing.T) {
	writeGoEnv(t, "GOFLAGS", "-buildmode=pie")

	flags, err := Command(t.Context(), t.TempDir(), "env", "GOFLAGS").Output()

	require.NoError(t, err)
	assert.NotContains(t, string(flags), "pie")
}

// exitError returns the error of a command that has exited with 1.
func exitError() error { return exec.Command("false").Run() }

const fullLinker = "link: mapping output file failed: no space left on device\n"

func isRaft(file string) bool { return file == "./raft.go" }

func TestBuildNeedsAControlUnlessItBlamesALineOfTheSubmission(t *testing.T) {
	for output, needsControl := range map[string]bool{
		"":         true,
		fullLinker: true,
		"cgo.go:4:1: fatal error: error writing to cc.s: No space left on device\n": true,
		"/go/src/net/dial.go:1:1: expected 'package', found 'EOF'\n":                true,
		"./raft.go:3:6: internal compiler error: write failed\n":                    true,
		"runtime.main_main·f: function main is undeclared in the main package\n":    true,
		"./raft.go:3:13: cannot use `\n\t" + fullLinker + "` as int value\n":        false,
		"./raft.go:3:13: cannot use `compile: signal: killed\n\t` as int value\n":   false,
	} {
		err := BuildError(output, exitError(), isRaft)

		assert.ErrorContains(t, err, output)
		assert.False(t, IsFault(err), "words alone are no fault: %s", output)
		assert.Equal(t, needsControl, NeedsControl(err), output)
	}
}

func TestKilledCompilerIsAFault(t *testing.T) {
	fault := BuildError("net/http: /go/pkg/tool/linux_amd64/compile: signal: killed\n", exitError(), isRaft)

	assert.ErrorContains(t, fault, "enough free memory")
}

func TestFullCacheIsAFaultEvenIfGoBlamesALine(t *testing.T) {
	if !testkit.InOwnMounts(t) {
		return
	}
	t.Setenv("GOCACHE", testkit.Mount(t, "size=4k"))

	fault := BuildError("./raft.go:24:2: package flag is not in std\n", exitError(), isRaft)

	assert.ErrorContains(t, fault, "set GOCACHE to another folder")
}

func TestFailedControlNamesItsCauseOrShowsItsOutput(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("GOCACHE", "/the/cache")
	for output, message := range map[string]string{
		fullLinker: "has too little room (no space left on device). Make room, or set GOTMPDIR",
		"write /the/cache/00/a: disk quota exceeded": "has too little room (disk quota exceeded). Make room, or set GOCACHE",
		"link: file too large\n":                     "the shipped code fails here:\n\nlink: file too large\n\nCheck",
	} {
		fault := ControlFault(dir, errors.New(output))

		assert.True(t, IsFault(fault), output)
		assert.ErrorContains(t, fault, message)
	}
	probes, err := os.ReadDir(dir)
	require.NoError(t, err)
	assert.Empty(t, probes)
}
