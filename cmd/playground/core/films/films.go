// Package films reserves the standard output of a core for its films, which a print in package raft would corrupt.
// Prints go to the standard error instead.
//
// This package must import only os. Go then initializes it before fmt, so even a print in an init function is safe.
//
// This package is dbdb's own, and promises nothing to other programs.
package films

import "os"

// Output is the original standard output.
var Output = os.Stdout

func init() { os.Stdout = os.Stderr }
