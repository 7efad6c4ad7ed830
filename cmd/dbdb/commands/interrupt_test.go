package commands

import (
	"context"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"dbdb/cmd/dbdb/internal/cli"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
)

// This file tests that Ctrl-C completes no change, even if the signal is handled late.

// lateSignal stands for a SIGINT that has reached the process, but is handled only when the command asks for it.
type lateSignal struct{ cancel context.CancelFunc }

func (lateSignal) SetRule(cli.SIGINTRule) {}
func (s lateSignal) CatchUp()             { s.cancel() }

func withLateSignal(t *testing.T) context.Context {
	ctx, cancel := context.WithCancel(t.Context())
	return cli.WithSignals(ctx, lateSignal{cancel})
}

func TestInputThatCtrlCHasEndedIsNotStored(t *testing.T) {
	cases := []struct{ command, input string }{
		{"set a", "first half"},
		{"import", `{"key":"a","value":"1"}`},
		{"import --skip-existing", `{"key":"a","value":"1"}`},
		{"import", largeLines(`,"index":1`)},
	}
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		for _, tc := range cases {
			var stderr strings.Builder

			code := n.exec(withLateSignal(t), strings.NewReader(tc.input), io.Discard, &stderr, strings.Fields(tc.command)...)

			assert.Equal(t, exitFailure, code, tc.command)
			assert.Contains(t, stderr.String(), "interrupted")
			assert.Empty(t, n.keys(), tc.command)
		}
	})
}

// spreadingSignal is a context that has ended, but has not yet canceled the contexts that were derived from it.
type spreadingSignal struct {
	context.Context
	hasEnded atomic.Bool
}

func (*spreadingSignal) SetRule(cli.SIGINTRule) {}
func (s *spreadingSignal) CatchUp()             { s.hasEnded.Store(true) }

func (s *spreadingSignal) Err() error {
	if s.hasEnded.Load() {
		return context.Canceled
	}
	return s.Context.Err()
}

func TestImportSendsNoLastBatchWhileCtrlCSpreads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		signal := &spreadingSignal{Context: t.Context()}
		input := strings.NewReader(`{"key":"a","value":"1"}`)

		code := n.exec(cli.WithSignals(signal, signal), input, io.Discard, io.Discard, "import")

		assert.Equal(t, exitFailure, code)
		assert.Empty(t, n.keys())
	})
}

func TestCtrlCBeforeTheFirstKeyDoesNotBlameTheFormat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stderr strings.Builder

		newNode(t).exec(withLateSignal(t), strings.NewReader(""), io.Discard, &stderr, "import")

		assert.Equal(t, "dbdb: interrupted. Nothing was stored\n", stderr.String())
	})
}

func TestCtrlCAfterTheLastKeyOfAnExportKeepsTheOldFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := testkit.TempFile(t, "all", "old")

		code := nodeWith(t, "a").exec(withLateSignal(t), nil, io.Discard, io.Discard, "export", "--to", path)

		assert.Equal(t, exitFailure, code)
		assert.Equal(t, "old", readFile(t, path))
	})
}
