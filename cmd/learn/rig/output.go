package rig

import "os"

const maxPrintedBytes = 2000

// Printed returns the beginning of what was printed since its last call. The judge gives the runner
// one file as both stdout and stderr, so this includes println and package log.
func Printed() string {
	text := make([]byte, maxPrintedBytes)
	n, _ := os.Stdout.ReadAt(text, 0) // The error is io.EOF if there is less.
	if n > 0 {
		_ = os.Stdout.Truncate(0) // At worst, the output is shown twice.
	}
	return string(text[:n])
}
