package replica_test

import (
	"os"
	"strings"
	"testing"
)

// skipIfExercise skips a test that relies on an optimization in a method of package raft while a
// student's method from make learn replaces it. The course accepts solutions without that optimization.
func skipIfExercise(t *testing.T, method string) {
	t.Helper()
	if text, _ := os.ReadFile("../exercises.go"); strings.Contains(string(text), ") "+method+"(") {
		t.Skipf("%s is in raft/exercises.go, and need not behave as the shipped one", method)
	}
}
