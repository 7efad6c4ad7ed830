package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
)

// The README tells its reader to export DBDB_DATA_DIR, and the reader may then run the tests in that terminal.
// Many companies also set http_proxy.
func TestTestsIgnoreTheUsersSettings(t *testing.T) {
	testkit.NeedsProgram(t, "curl")
	readSources()
	usersData := filepath.Join(t.TempDir(), "data")
	tests := exec.Command(os.Args[0], "-test.short", "-test.v", "-test.run=^TestReadmeWalkthrough$")
	tests.Env = append(os.Environ(), binaryVariable+"="+binary, "DBDB_DATA_DIR="+usersData, "DBDB_TOKEN_FILE=missing")
	tests.Env = append(tests.Env, fmt.Sprint("http_proxy=http://127.0.0.1:", freePorts(1)[0]), "no_proxy=", "NO_PROXY=")

	assert.Contains(t, testkit.Run(t, tests), "--- PASS: TestReadmeWalkthrough")
	assert.NoDirExists(t, usersData)
}
