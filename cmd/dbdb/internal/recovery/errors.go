package recovery

import (
	"errors"
	"fmt"
)

// ErrNotConfirmed means that only the plan was printed.
var ErrNotConfirmed = errors.New("nothing was changed: add --yes to proceed")

var errInterrupted = errors.New("interrupted: nothing was changed")

// RefusedError says why a data directory or a backup must not become a new cluster.
type RefusedError struct{ error }

func (e RefusedError) Unwrap() error { return e.error }

func refusef(format string, args ...any) error { return RefusedError{fmt.Errorf(format, args...)} }
