package httpapi

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"testing"

	"dbdb/kvstore"
	"dbdb/raft/replica"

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
	source, err := os.ReadFile("../kvstore/api/problem.go")
	require.NoError(t, err)
	codes := regexp.MustCompile(`= .*NewProblem\(\d+, "(.*?)"`).FindAllStringSubmatch(string(source), -1)
	require.NotEmpty(t, codes)
	for _, code := range codes {
		assert.False(t, seen[code[1]], code[1])
		seen[code[1]] = true
	}
}

// A real store rejects no command that the API has validated.
func TestStoreErrorIs500(t *testing.T) {
	s, _ := leaderServer(t, alwaysResult(replica.Result{Value: (kvstore.New().Apply(1, []byte("no command")))}))
	requireProblem(t, send(s, "POST", "/apply", setX).Result(), 500, "internal")
}

func TestPanicIs500WithoutDetails(t *testing.T) {
	s, f := leaderServer(t)
	f.Before = func(context.Context) error { panic("secret") }
	detail := requireProblem(t, send(s, "POST", "/apply", setX).Result(), 500, "internal")
	assert.NotContains(t, detail, "secret")
}

// An old leader may not support renewals. Real clusters start at the current version.
func TestRenewInOldCluster(t *testing.T) {
	s, f := leaderServer(t)
	put(t, f, "x", "1")
	requireProblem(t, send(s, "POST", "/v1/kv/x?renew=true", "").Result(), 409, "no_ttl")
	requireProblem(t, send(s, "POST", "/v1/kv/y?renew=true", "").Result(), 404, "unknown_key")
}
