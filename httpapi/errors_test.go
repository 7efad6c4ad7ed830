package httpapi

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"testing"

	"dbdb/kvstore"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestEveryErrorOfAWriteHasItsAnswer(t *testing.T) {
	s, _ := leaderServer(t)
	for err, want := range map[error]string{
		kvstore.ErrEmptyKey:      "400 missing_key: the key is missing or empty",
		kvstore.ErrKeyTooLarge:   "413 key_too_large: the key is larger than 1024 bytes",
		kvstore.ErrValueTooLarge: "413 value_too_large: the value is larger than 1048576 bytes",
		errors.New("/dev/sda"):   "500 internal: see this node's log for details",
	} {
		p := s.explain(fmt.Errorf("wrapped: %w", err))
		assert.Equal(t, want, fmt.Sprintf("%d %s: %v", p.Status, p.Code, p), err)
	}
}

func TestCodesAreUnique(t *testing.T) {
	seen := map[string]bool{}
	source, err := os.ReadFile("../kvstore/api/api.go")
	require.NoError(t, err)
	codes := regexp.MustCompile(`= .*NewProblem\(\d+, "(.*?)"`).FindAllStringSubmatch(string(source), -1)
	require.NotEmpty(t, codes)
	for _, code := range codes {
		assert.False(t, seen[code[1]], code[1])
		seen[code[1]] = true
	}
}
