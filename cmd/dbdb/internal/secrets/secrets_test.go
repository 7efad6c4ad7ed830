package secrets

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/internal/tokens"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The deployment guide tells operators to grep the log for the message that confirms a reload.
func TestDocumentedPatternFindsTheLoadedMessage(t *testing.T) {
	doc, err := os.ReadFile("../../docs/deployment.md")
	require.NoError(t, err)
	command := regexp.MustCompile(`kubectl logs .* \| grep '(.+)'`).FindSubmatch(doc)
	require.NotNil(t, command)
	assert.Regexp(t, string(command[1]), loadedMessage("--token-file", 1, make([]byte, 32)))
}

func TestReloadLogsEachErrorOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		missing, forbidden := errors.New("missing"), errors.New("forbidden")
		results := []error{nil, missing, missing, forbidden, forbidden, nil, forbidden}
		var log strings.Builder
		reload(ctx, slog.New(slog.NewTextHandler(&log, nil)), []secretFile{{flag: "--token-file", report: func() {}, read: func() error {
			err := results[0]
			if results = results[1:]; len(results) == 0 {
				stop()
			}
			return err
		}}})
		lines := strings.SplitAfter(log.String(), "\n")
		require.Len(t, lines, 3+1, log.String())
		for k, why := range []error{missing, forbidden, forbidden} {
			assert.Contains(t, lines[k], `msg="cannot reload --token-file; keeping its last valid content" err=`+why.Error())
		}
	})
}

func TestDisabledTokensAreLoggedOnce(t *testing.T) {
	path := testkit.TempFile(t, "tokens", "secret")
	file, err := tokens.Open(path)
	require.NoError(t, err)
	testkit.WriteFile(t, path, "secret read:")
	var log strings.Builder
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		reload(ctx, slog.New(slog.NewTextHandler(&log, nil)), []secretFile{{"--token-file", file.Read, func() {}}})
	})
	assert.Equal(t, 1, strings.Count(log.String(), `their tokens are disabled" err="line 1: `), log.String())
	assert.Nil(t, file.Permissions("secret"))
}
