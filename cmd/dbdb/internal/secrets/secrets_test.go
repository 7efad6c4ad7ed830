package secrets

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/cmd/dbdb/internal/tokens"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The manual tells operators to grep the log for the message that confirms a reload.
func TestDocumentedPatternFindsTheLoadedMessage(t *testing.T) {
	doc, err := os.ReadFile("../../docs/kubernetes.md")
	require.NoError(t, err)
	command := regexp.MustCompile(`kubectl logs .* \| grep '(.+)'`).FindSubmatch(doc)
	require.NotNil(t, command)
	pattern := string(command[1])

	message := loadedMessage("--token-file", 1, make([]byte, 32))

	assert.Regexp(t, pattern, message)
}

func TestReloadLogsEachErrorOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		missing, forbidden := errors.New("missing"), errors.New("forbidden")
		results := []error{nil, missing, missing, forbidden, forbidden, nil, forbidden}
		readNext := func() error {
			err := results[0]
			results = results[1:]
			if len(results) == 0 {
				stop()
			}
			return err
		}
		files := []secretFile{{flag: "--token-file", read: readNext, report: func() {}}}
		var log strings.Builder

		reload(ctx, slog.New(slog.NewTextHandler(&log, nil)), files)

		// The last error is logged again, because a successful read precedes it.
		want := []error{missing, forbidden, forbidden}
		lines := slices.Collect(strings.Lines(log.String()))
		require.Len(t, lines, len(want), log.String())
		for k, why := range want {
			assert.Contains(t, lines[k], `msg="cannot reload --token-file; keeping its last valid content" err=`+why.Error())
		}
	})
}

func TestDisabledTokensAreLoggedOnce(t *testing.T) {
	path := testkit.TempFile(t, "tokens", "secret")
	file, err := tokens.Open(path)
	require.NoError(t, err)
	testkit.WriteFile(t, path, "secret read:") // The empty prefix makes the line invalid.
	files := []secretFile{{flag: "--token-file", read: file.Read, report: func() {}}}
	var log strings.Builder

	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second) // reload reads the file every second.
		defer cancel()
		reload(ctx, slog.New(slog.NewTextHandler(&log, nil)), files)
	})

	assert.Equal(t, 1, strings.Count(log.String(), `their tokens are disabled, and no token gains full access unless it says full" err="line 1: `), log.String())
	assert.Nil(t, file.Permissions("secret"))
}
