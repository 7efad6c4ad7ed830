package server

import (
	"errors"
	"fmt"
)

// Callers classify the errors of Run with errors.Is, using these errors and the errors of package wal.
var (
	ErrConfig = errors.New("the configuration cannot work")
	ErrListen = errors.New("cannot listen")
	ErrData   = errors.New("the data directory cannot be used")
)

// ErrAbort, as the cause of Run's context, skips the graceful shutdown.
var ErrAbort = errors.New("aborted")

// kindError is an error for which errors.Is(err, kind) is true, although its message omits the text of kind.
type kindError struct {
	error
	kind error
}

func (e kindError) Unwrap() []error { return []error{e.kind, e.error} }

// Errorf returns an error of one of the kinds above.
func Errorf(kind error, format string, args ...any) error {
	return kindError{fmt.Errorf(format, args...), kind}
}
