package terminal

import (
	"context"
	"fmt"
	"io"

	"dbdb/cmd/dbdb/internal/cli"
)

// ReadInput reads standard input, but at most limit bytes. what names the expected input.
func ReadInput(ctx context.Context, s cli.Streams, what string, limit int64) ([]byte, error) {
	prompt(s, what)
	data, err := io.ReadAll(interruptible(ctx, io.LimitReader(s.In, limit)))
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", what, err)
	}
	return data, nil
}

// Input returns a reader of standard input that fails when ctx ends. what names the expected input, for a user at a
// terminal.
func Input(ctx context.Context, s cli.Streams, what string) io.Reader {
	prompt(s, what)
	return interruptible(ctx, s.In)
}

func prompt(s cli.Streams, what string) {
	if Is(s.In) {
		cli.Say(s.Err, "reading %s from the terminal; finish with Ctrl-D on an empty line", what)
	}
}

// interruptible returns a reader that fails when ctx ends. A direct read from a terminal could not be interrupted.
func interruptible(ctx context.Context, in io.Reader) io.Reader {
	r, w := io.Pipe()
	context.AfterFunc(ctx, func() { w.CloseWithError(cli.ErrInterrupted) })
	go func() {
		_, err := io.Copy(w, in)
		if ctx.Err() != nil { // Ctrl-C also ends the program that writes the input, which is then incomplete.
			err = cli.ErrInterrupted
		}
		w.CloseWithError(err)
	}()
	return r
}
