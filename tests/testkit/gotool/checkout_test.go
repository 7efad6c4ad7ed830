package gotool

import (
	"os"
	"path/filepath"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
)

func TestBuildWorksInACheckoutThatGitRefusesToRead(t *testing.T) {
	t.Chdir(t.TempDir())
	testkit.WriteFile(t, "go.mod", "module hello\n")
	testkit.WriteFile(t, "main.go", "package main\n\nfunc main() {}\n")
	testkit.CommitAll(t)
	t.Setenv("GIT_TEST_ASSUME_DIFFERENT_OWNER", "true")
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull) // The user may trust every checkout.
	t.Setenv("GOFLAGS", os.Getenv("GOFLAGS")+" -buildvcs=auto")

	out, err := Build(t.Context(), filepath.Join(t.TempDir(), "hello"), ".").CombinedOutput()

	assert.NoError(t, err, "%s", out)
}
