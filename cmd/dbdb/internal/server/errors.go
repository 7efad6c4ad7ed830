package server

import (
	"errors"
	"fmt"
)

// Run and Recover return errors that match these, or those of package wal.
var (
	ErrConfig       = errors.New("the configuration cannot work")
	ErrListen       = errors.New("cannot listen")
	ErrData         = errors.New("the data directory cannot be used")
	ErrNotConfirmed = errors.New("nothing was changed: add --yes to proceed")
)

// ErrAbort, as the cause of Run's context, skips the graceful shutdown.
var ErrAbort = errors.New("aborted")

// kindError matches its kind without repeating the kind's text.
type kindError struct {
	error
	kind error
}

func (e kindError) Unwrap() []error { return []error{e.kind, e.error} }

func errorf(kind error, format string, args ...any) error {
	return kindError{fmt.Errorf(format, args...), kind}
}
