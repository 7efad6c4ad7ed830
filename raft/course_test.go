package raft

import (
	"os"
	"strings"
	"testing"
)

// skipIfExercise skips a test of an optimization in a shipped method while a student's method from
// make learn replaces it. The course accepts solutions without that optimization.
func skipIfExercise(t *testing.T, method string) {
	t.Helper()
	if text, _ := os.ReadFile("exercises.go"); strings.Contains(string(text), ") "+method+"(") {
		t.Skipf("%s is in exercises.go, and need not behave as the shipped one", method)
	}
}
