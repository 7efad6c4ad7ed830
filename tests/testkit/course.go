package testkit

import (
	"os"
	"strings"
	"testing"
)

// SkipIfExercise skips a test that relies on details of a shipped method of package raft, while a
// student's method from make learn replaces it. The course accepts solutions without those details.
// The test must be in package raft, or in a package directly below it.
func SkipIfExercise(t *testing.T, method string) {
	t.Helper()
	for _, file := range []string{"../raft/exercises.go", "../../raft/exercises.go"} {
		text, _ := os.ReadFile(file) // Usually there is no such file.
		if strings.Contains(string(text), ") "+method+"(") {
			t.Skipf("%s is in raft/exercises.go, and need not behave as the shipped one", method)
		}
	}
}
