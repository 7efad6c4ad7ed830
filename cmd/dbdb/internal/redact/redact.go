// Package redact keeps a misplaced secret out of the error that rejects a flag's value. A service manager would log
// that error at every restart.
package redact

import (
	"errors"
	"fmt"
	"os"

	"dbdb/kvstore/usertext"
)

// Error rejects a value that must not be printed.
type Error struct {
	Shown   string // what a message may print in place of the value
	problem string
}

func (e *Error) Error() string { return e.problem }

// Address wraps the Set function of a flag that takes hosts or addresses, so that it rejects credentials and queries.
func Address(set func(string) error) func(string) error {
	return func(value string) error {
		shown := usertext.RedactAddress(value)
		if shown == value {
			return set(value)
		}
		return &Error{Shown: shown, problem: "an address cannot have a user, a password or a query: remove them, and use --token-file to authenticate"}
	}
}

// File wraps the Set function of a flag that takes a file of secrets, so that it calls CheckFileName first.
func File(set func(string) error) func(string) error {
	return func(value string) error {
		if err := CheckFileName(value); err != nil {
			return err
		}
		return set(value)
	}
}

// CheckFileName returns an *Error if value names no file. Such a value may be the secret itself, and no rule can
// tell a secret from a mistyped name.
func CheckFileName(value string) error {
	_, err := os.Lstat(value)
	if err == nil {
		return nil
	}
	cause := errors.Unwrap(err) // The error of Lstat repeats the value.
	return &Error{Shown: "…", problem: fmt.Sprintf("it needs the name of a file: %v (the value is not shown, because it may be a secret)", cause)}
}
