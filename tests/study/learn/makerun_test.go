package main

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A print in vote makes the course call that function the student's own. But the README's commands need the folder data.
func TestMakeRunKeepsSeparateDataOnlyDuringTheCourse(t *testing.T) {
	for inCourse, want := range map[string]string{"": "data", "yes": "data/learn"} {
		dryRun := exec.Command("make", "-n", "run", "OWN=yes", "IN_COURSE="+inCourse)

		commands, err := dryRun.Output()

		require.NoError(t, err)
		assert.Contains(t, string(commands), "run.sh ./bin/dbdb "+want+"\n")
	}
}
