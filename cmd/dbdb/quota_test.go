package main

import (
	"testing"

	"dbdb/cmd/dbdb/internal/server"

	"github.com/stretchr/testify/assert"
)

func TestQuotaFlag(t *testing.T) {
	for value, want := range map[string]int64{"off": server.NoQuota, "1B": 1, "500MB": 500e6, "1.5GiB": 3 << 29, "2 gb": 2e9} {
		got, err := quota(value)
		assert.NoError(t, err, value)
		assert.Equal(t, want, got, value)
	}
	for _, value := range []string{"", "0", "500", "0MB", "-1MB", "MB", "1M", "1.2.3MB", "1e3MB", "0.1B", "9999999TiB"} {
		_, err := quota(value)
		assert.Error(t, err, value)
	}
}
