package main

import (
	"io"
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
