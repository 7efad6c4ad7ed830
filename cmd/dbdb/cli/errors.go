package cli

import (
	"errors"
	"fmt"
	"io"
)

// HelpHint is the hint for who needs more than a usage line.
const HelpHint = "run 'dbdb --help'"

// Error is why a command line failed, with its exit code.
type Error struct {
	err  error
	Code int
	hint string // for the right command line, or ""
}

func (e *Error) Error() string { return fmt.Sprint(e.err) }
func (e *Error) Unwrap() error { return e.err }

// Misuse returns the error of a wrong command line, with a hint for the right one.
func Misuse(hint, format string, args ...any) error {
	return &Error{fmt.Errorf(format, args...), 2, hint}
}

// Exit returns an error with an exit code.
func Exit(code int, format string, args ...any) error {
	return &Error{fmt.Errorf(format, args...), code, ""}
}

// Ended returns an error with an exit code and no message, as for another program that has printed its own.
func Ended(code int) error {
	if code == 0 {
		return nil
	}
	return &Error{nil, code, ""}
}

// Report prints why a command line failed, and returns the exit code: 1 if the error has no code of its
// own, and 0 without an error.
func Report(err error, stderr io.Writer) int {
	if err == nil {
		return 0
	}
	e, ok := errors.AsType[*Error](err)
	if ok && e.err == nil {
		return e.Code
	}
	fmt.Fprintf(stderr, "dbdb: %v\n", err)
	if !ok {
		return 1
	}
	if e.hint != "" {
		fmt.Fprintln(stderr, e.hint)
	}
	return e.Code
}
