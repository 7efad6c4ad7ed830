package makefile

import (
	"os"
	"path/filepath"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/require"
)

// callsOfPartition runs make partition, and returns the calls of go and of the suite. The suite's arguments are in brackets.
func callsOfPartition(t *testing.T, variables ...string) string {
	cmd := makeInCourse(t, "exit 0", append(variables, "partition")...)
	require.NoError(t, os.Mkdir(filepath.Join(cmd.Dir, "bin"), 0o700))
	const suite = "#!/bin/sh\n" + `printf '[%s]' "$@" >>calls`
	require.NoError(t, os.WriteFile(filepath.Join(cmd.Dir, "bin/partition.test"), []byte(suite), 0o700))
	testkit.Run(t, cmd)
	return testkit.ReadFile(t, filepath.Join(cmd.Dir, "calls"))
}

func TestPartitionPassesOnItsVariables(t *testing.T) {
	for variable, want := range map[string]string{
		"FOR=20m":        "[TestGuarantees][-for=20m][-core=bin/core.json]",
		"FROM=7":         "run ./tests/partition/core -from=7 bin/core.json\n",
		"EXACT=0":        "test -c -o bin/partition.test ./tests/partition\n",
		"FLAGS=-x 'a b'": "partition.html][-x][a b]",
		"BIN=./my store": "[TestProgram][-bin][./my store]",
	} {
		require.Contains(t, callsOfPartition(t, variable), want, variable)
	}
}

func TestPartitionOfOneBackendOrOfStrikesSkipsTheCore(t *testing.T) {
	for _, flags := range []string{"-backend virtual -seed 3", "-strikes"} {
		calls := callsOfPartition(t, "FLAGS="+flags)

		require.NotContains(t, calls, "./tests/partition/core", flags)
		require.Contains(t, calls, "[-core=]", flags)
	}
}

func TestPartitionChecksTheCoreOnFreshSeeds(t *testing.T) {
	calls := callsOfPartition(t)

	require.Regexp(t, `/core -from=\d+ `, calls)
	require.NotContains(t, calls, "-from=1 ", "the default of FROM is only for make sim")
}
