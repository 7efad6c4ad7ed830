//go:build !linux

package partition

import "testing"

func inNamespaces(t *testing.T) (result []byte, inside bool) {
	t.Skip("only Linux has network namespaces")
	return nil, false
}

func newProcesses(*testing.T, int) backend { panic("unreachable: inNamespaces skips the test") }
