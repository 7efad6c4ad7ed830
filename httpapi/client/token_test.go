package client

import (
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
)

func TestTokenFileMayBeALineOfANodesFile(t *testing.T) {
	for _, line := range []string{"secret", "secret full", "secret read:a/", "secret write:*", "secret # the shop"} {
		token, err := readToken(testkit.TempFile(t, "token", line+"\n"))

		assert.NoError(t, err, line)
		assert.Equal(t, "secret", token, line)
	}
}
