package commands

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file tests a Ctrl-C that comes at the end of a command's input, or just before the command's change.

// interruptedPipe is the output of a program that Ctrl-C ends. It calls interrupt before it reports its end.
type interruptedPipe struct {
	output    io.Reader
	interrupt func()
}

func (p interruptedPipe) Read(buffer []byte) (int, error) {
	n, err := p.output.Read(buffer)
	if err == io.EOF {
		p.interrupt()
	}
	return n, err
}

func TestInputThatCtrlCHasEndedIsNotStored(t *testing.T) {
	cases := []struct{ command, input string }{
		{"set a", "first half"},
		{"txn", moveAToB},
		{"import", `{"key":"a","value":"1"}`},
		{"import --skip-existing", `{"key":"a","value":"1"}`},
		{"import", largeLines(`,"index":1`)},
	}
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		for _, tc := range cases {
			ctx, cancel := context.WithCancel(t.Context())
			input := interruptedPipe{output: strings.NewReader(tc.input), interrupt: cancel}
			var stderr strings.Builder

			code := n.exec(ctx, input, io.Discard, &stderr, strings.Fields(tc.command)...)

			assert.Equal(t, exitFailure, code, tc.command)
			assert.Contains(t, stderr.String(), "interrupted")
			assert.Empty(t, n.keys(), tc.command)
		}
	})
}

// An import catches Ctrl-C, so that it can say what it has stored. It may therefore see the end of its input first.
func TestImportStoresNoHalfValueWhereverItsInputEnds(t *testing.T) {
	const line = `{"key":"a","value":"whole"}`
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		for end := range len(line) {
			code, _, stderr := n.pipe(line[:end], "import")

			assert.Equal(t, exitFailure, code, line[:end])
			assert.Regexp(t, "[Nn]othing was stored", stderr)
			assert.Empty(t, n.keys(), line[:end])
		}
	})
}

// spreadingSignal is a context that can end, but has not yet canceled the contexts that were derived from it.
type spreadingSignal struct {
	context.Context
	hasEnded func() bool
}

func (s spreadingSignal) Err() error {
	if s.hasEnded() {
		return context.Canceled
	}
	return s.Context.Err()
}

func TestImportSendsNoLastBatchWhileCtrlCSpreads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		// The blank lines keep the import from reaching the end of the file before it has put the key into a batch.
		text := linesOf("a") + strings.Repeat("\n", 100_000)
		file, err := os.Open(testkit.TempFile(t, "keys", text))
		require.NoError(t, err)
		defer file.Close()
		isAtEnd := func() bool { // The first pass does not move the file's offset.
			offset, _ := file.Seek(0, io.SeekCurrent)
			return offset == int64(len(text))
		}

		code := n.exec(spreadingSignal{Context: t.Context(), hasEnded: isAtEnd}, file, io.Discard, io.Discard, "import")

		assert.Equal(t, exitFailure, code)
		assert.Empty(t, n.keys())
	})
}

func TestCtrlCBeforeTheFirstKeyDoesNotBlameTheFormat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		input := interruptedPipe{output: strings.NewReader(""), interrupt: cancel}
		var stderr strings.Builder

		newNode(t).exec(ctx, input, io.Discard, &stderr, "import")

		assert.Equal(t, "dbdb: interrupted. Nothing was stored\n", stderr.String())
	})
}

func TestCtrlCAfterTheLastKeyOfAnExportKeepsTheOldFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := testkit.TempFile(t, "all", "old")
		newFileHasMarker := func() bool {
			newFiles, _ := filepath.Glob(path + ".*")
			if len(newFiles) == 0 {
				return false
			}
			text, _ := os.ReadFile(newFiles[0])
			return strings.Contains(string(text), `"since"`)
		}
		ctx := spreadingSignal{Context: t.Context(), hasEnded: newFileHasMarker}
		var stderr strings.Builder

		code := nodeWith(t, "a").exec(ctx, nil, io.Discard, &stderr, "export", "--to", path)

		assert.Equal(t, exitFailure, code)
		assert.Contains(t, stderr.String(), "was not replaced: interrupted")
		assert.Equal(t, "old", testkit.ReadFile(t, path))
	})
}
