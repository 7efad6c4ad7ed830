// Package filming runs a script for the playground's web UI, and records the run as a film. A film has one step for
// each command, with the command's events and the resulting state of the cluster. The web UI receives it as JSON.
//
// Package play, in tests/sim/play, defines the commands and executes them. Its Witness gives the reason for each event.
//
// This package is dbdb's own, and promises nothing to other programs.
//
// # Reading order
//
//	film.go       the contents of a film
//	camera.go     recording a film
//	limits.go     how large a film may grow
//	playon.go     a film that continues after a failed check
//	narration.go  the narration in a script's comments
//	moves.go      the commands that the web UI offers as buttons
//	headline.go   the summary of a running cluster
package filming
