//go:build !linux

package cluster

import "testing"

// This file lets the suite compile on systems other than Linux. The processes backend needs Linux's network
// namespaces, so only the virtual backend runs there.

// RerunInNamespaces skips the calling test.
func RerunInNamespaces(t *testing.T, env, flag string) {
	t.Skip("only Linux has network namespaces")
}

// NewProcesses is never called, because RerunInNamespaces has skipped the test.
func NewProcesses(*testing.T, int) Backend { panic("only Linux has network namespaces") }
