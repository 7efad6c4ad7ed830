package compiler

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// With other flags, the first verdict would wait for a second copy of the standard library. The stub for go prints its
// settings, and fails, so that they appear in the error.
func TestFullBuildHasTheFlagsOfMakeBuild(t *testing.T) {
	const stub = "#!/bin/sh\necho \"cgo=$CGO_ENABLED $*\" >&2; exit 1\n"
	stubs := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(stubs, "go"), []byte(stub), 0o700))
	t.Setenv("PATH", stubs+":"+os.Getenv("PATH"))
	t.Setenv("CGO_ENABLED", "1")

	err := New(t.Context(), t.TempDir()).Prepare(nil)

	assert.Regexp(t, "^cgo=0 list .*-trimpath ", err)
}
