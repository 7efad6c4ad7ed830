package main

import (
	"io"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
)

// A terminal after Ctrl-S, or a pipe that is not read, takes no more lines.
func TestPausedReaderOfTheLogDoesNotStopTheNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		defer r.Close()
		log, closeLog := newLogger(w, options{})
		begin := time.Now()
		for range 5000 {
			log.Info("a line")
		}
		assert.Zero(t, time.Since(begin))
		closeLog()
		assert.Equal(t, time.Second, time.Since(begin))
	})
}

func TestDroppedLogLinesAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		defer r.Close()
		log, closeLog := newLogger(w, options{})
		defer closeLog()
		for range 5000 {
			log.Info("a line")
		}

		var written testkit.Buffer
		go io.Copy(&written, r)
		synctest.Wait()
		assert.Contains(t, written.String(), "log lines were dropped")
	})
}

func TestOnlyTheDebugLevelLogsMicroseconds(t *testing.T) {
	for level, digits := range map[slog.Level]string{slog.LevelDebug: "6", slog.LevelInfo: "3"} {
		synctest.Test(t, func(t *testing.T) {
			var written testkit.Buffer
			log, closeLog := newLogger(&written, options{logLevel: level})
			log.Info("a line")
			closeLog()
			assert.Regexp(t, `^time=[\d-]+T[\d:]+\.\d{`+digits+`}\D`, written.String())
		})
	}
}
