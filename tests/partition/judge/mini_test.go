package judge

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dbdb/tests/mutants/mutant"
	"dbdb/tests/testkit"
	"dbdb/tests/testkit/gotool"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// These tests run the whole judge on mini, the lab's solution, with deliberate bugs and quirks. A run takes about 90 s,
// so they need the flag -mutants.

var judgesMutants = flag.Bool("mutants", false, "judge edits of mini, which takes 90 s each; add -parallel 4")

// A mutant is a stored bug, and its field Seen has a text that the judge must print for it. Real processes do not
// repeat their timing, so the judge must find each mutant in two of three runs.
func TestJudgeFindsEachMutantOfMini(t *testing.T) {
	const maxRuns, neededFinds = 3, 2
	prepareMutants(t)
	judge := buildJudge(t)
	mutants, err := mutant.Load("tests/mutants/mini", nil)
	require.NoError(t, err)
	for _, m := range mutants {
		t.Run(m.Name, func(t *testing.T) {
			t.Parallel()
			program := buildMini(t, m)

			finds := 0
			for runs := 0; runs < maxRuns && finds < neededFinds; runs++ {
				r := judge(t, program)
				if !r.hasPassed && strings.Contains(r.output, m.Seen) {
					finds++
				}
			}

			assert.Equal(t, neededFinds, finds)
		})
	}
}

// Each script starts a correct mini in an unusual way. In a script, $2 is the node's name.
func TestJudgeOnScriptsAroundMini(t *testing.T) {
	prepareMutants(t)
	judge := buildJudge(t)
	correctMini := buildMini(t, mutant.Mutant{})
	header := "#!/bin/bash\nmini='" + correctMini + "'\n"
	cases := map[string]struct {
		script             string
		inOutput, inReport string
		passes             bool
	}{
		"escapes its signals": {
			// setsid takes mini out of the script's process group. Its stderr is dropped, because writing to the pipe
			// of the killed script would end mini.
			script:   `while :; do setsid "$mini" "$@" 2>/dev/null; sleep 1; done`,
			inOutput: "node1 still listens after SIGKILL",
		},
		"is slow to restart": {
			// The file with mini's data exists only at a restart.
			script:   `[ ! -f "$2.mini" ] || sleep 60; exec "$mini" "$@"`,
			inOutput: "within 10s of its restart\n",
			inReport: "node3 stderr: SIGQUIT",
		},
		"listens only once node3 has started": {
			script:   `touch "../$2.started"; until [ -f ../node3.started ]; do sleep 0.2; done; exec "$mini" "$@"`,
			inReport: "A node did not listen without node2",
			passes:   true,
		},
		"listens only after node1": {
			// The other nodes wait until bash can connect to node1's HTTP port.
			script:   `until [ "$2" = node1 ] || : </dev/tcp/10.77.1.2/8221; do sleep 0.2; done; exec "$mini" "$@"`,
			inReport: "A node did not listen without node1",
			passes:   true,
		},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			r := judge(t, writeProgram(t, header+c.script))

			assert.Equal(t, c.passes, r.hasPassed)
			assert.Contains(t, r.output, c.inOutput)
			assert.Contains(t, r.report, c.inReport)
		})
	}
}

// prepareMutants skips the test without -mutants. Otherwise it changes to the project's root, from which mutants name
// their files. Parallel tests cannot use t.Chdir.
func prepareMutants(t *testing.T) {
	if !*judgesMutants {
		t.Skip("needs -run . -mutants")
	}
	require.NoError(t, os.Chdir("../../.."))
	t.Cleanup(func() { require.NoError(t, os.Chdir("tests/partition/judge")) })
}

// buildMini builds mini with a mutant's edits, and returns the path of the binary.
func buildMini(t *testing.T, m mutant.Mutant) (program string) {
	overlay, err := m.Overlay()
	require.NoError(t, err)
	defer os.RemoveAll(overlay)
	program = filepath.Join(t.TempDir(), "mini")
	overlayFile := filepath.Join(overlay, "overlay.json")
	build := gotool.Build(t.Context(), program, "-overlay", overlayFile, "./cmd/mini")
	testkit.Run(t, build)
	return program
}
