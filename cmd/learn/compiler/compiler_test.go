package compiler

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"dbdb/tests/testkit"
)

// With other flags, the first verdict would wait for a second copy of the standard library. The stub for go prints its
// settings, and fails, so that they appear in the error.
func TestFullBuildHasTheFlagsOfMakeBuild(t *testing.T) {
	testkit.StubCommand(t, "go", `echo "cgo=$CGO_ENABLED $*" >&2; exit 1`)
	t.Setenv("CGO_ENABLED", "1")

	err := New(t.Context(), t.TempDir()).Prepare(nil)

	assert.Regexp(t, "^cgo=0 list .*-trimpath ", err)
}
