package recovery

import (
	"errors"

	"dbdb/cmd/dbdb/internal/server"
)

// ErrNotConfirmed means that only the plan was printed.
var ErrNotConfirmed = errors.New("nothing was changed: add --yes to proceed")

var errInterrupted = errors.New("interrupted: nothing was changed")

// refusef says why a data directory or a backup must not become a new cluster.
func refusef(format string, args ...any) error { return server.Errorf(server.ErrData, format, args...) }
