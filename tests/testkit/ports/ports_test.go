package ports

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestPortInUseIsNotFree(t *testing.T) {
	used := Free()
	l := listen(used)
	require.NotNil(t, l)
	defer l.Close()
	for range 2 * perBlock {
		port := Free()
		assert.NotEqual(t, used, port)
		assert.Equal(t, used/perBlock, port/perBlock, "a port of another process")
		assert.NotZero(t, port%perBlock, "the port that keeps other processes out")
	}
}
