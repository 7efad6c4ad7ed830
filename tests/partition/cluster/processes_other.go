//go:build !linux

package cluster

import "testing"

// RerunInNamespaces skips the test.
func RerunInNamespaces(t *testing.T, env, flag string) {
	t.Skip("only Linux has network namespaces")
}

// NewProcesses is never called, because RerunInNamespaces has skipped the test.
func NewProcesses(*testing.T, int) Backend { panic("only Linux has network namespaces") }
