package main

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// A terminal after Ctrl-S, or a pipe that is not read, takes no more lines.
func TestPausedReaderOfTheLogDoesNotStopTheNode(t *testing.T) {
	t.Parallel()
	r, w := io.Pipe()
	log, flush := newLogger(w, options{})
	began := time.Now()
	for range 5000 {
		log.Info("a line")
	}
	flush()
	assert.Less(t, time.Since(began), patience)

	written := &syncBuffer{}
	go func() { _, _ = io.Copy(written, r) }()
	eventually(t, "the gap is noted", func() bool {
		log.Info("another line")
		flush()
		return strings.Contains(written.String(), "log lines were dropped")
	})
}
