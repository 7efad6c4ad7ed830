package gotool

import (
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
	output, err := exec.Command("go", "env", "-w", name+"="+value).CombinedOutput()
	require.NoError(t, err, string(output))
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

func TestWordsAloneAreNoFault(t *testing.T) {
	dir := t.TempDir()
	if checkRoom(dir, megabytesToBuild) != nil {
		t.Skip("the temporary folder is really short of room")
	}

	fault := CheckBuild(dir, fullLinker, exitError())

	assert.NoError(t, fault)
	probes, err := os.ReadDir(dir)
	require.NoError(t, err)
	assert.Empty(t, probes)
}

func TestKilledCompilerIsAFault(t *testing.T) {
	fault := CheckBuild(t.TempDir(), "net/http: /go/pkg/tool/linux_amd64/compile: signal: killed\n", exitError())

	assert.ErrorContains(t, fault, "enough free memory")
}

func TestFullCacheIsAFaultEvenIfGoBlamesALine(t *testing.T) {
	if !testkit.InOwnMounts(t) {
		return
	}
	t.Setenv("GOCACHE", testkit.Mount(t, "size=4k"))

	fault := CheckBuild(t.TempDir(), "main.go:24:2: package flag is not in std\n", exitError())

	assert.ErrorContains(t, fault, "set GOCACHE to another folder")
}

func TestSmallFolderIsAFaultOnlyIfTheBuildHasFilledIt(t *testing.T) {
	if !testkit.InOwnMounts(t) {
		return
	}
	small := testkit.Mount(t, "size=8m")
	for output, isFault := range map[string]bool{
		fullLinker: true,
		"cgo.go:4:1: fatal error: error writing to cc.s: No space left on device\n": true,
		"./raft.go:3:13: cannot use `\n\t" + fullLinker + "` as int value\n":        false,
		"runtime.main_main·f: function main is undeclared in the main package\n":    false,
	} {
		fault := CheckBuild(small, output, exitError())

		assert.Equal(t, isFault, IsFault(fault), output)
	}
}
