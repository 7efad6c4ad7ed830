package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/signal"
	"syscall"

	"dbdb/cmd/dbdb/cli"
	"dbdb/cmd/dbdb/client"
	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/rpc"
)

// Exit codes.
const (
	exitFailure = 1 // while running: a disk error, a join that timed out
	exitUsage   = 2
	exitData    = 3 // the data directory is locked, not permitted, or another node's or cluster's
	exitCorrupt = 4 // the data is damaged
	exitListen  = 5 // a port is in use
)

// run carries out a command line and returns the exit code.
func run(ctx context.Context, args, env []string, s cli.Streams) int {
	err := dispatch(ctx, args, cli.NewEnvironment(env), s)
	if code := cli.Report(err, s.Err); code != exitFailure {
		return code
	}
	return exitCode(err)
}

func dispatch(ctx context.Context, args []string, env cli.Environment, s cli.Streams) error {
	commands := client.Program{Usage: shortUsage, Node: new(options).specs(), Local: []client.Command{keyCommand(), recoverCommand()}}
	if client.CommandAt(args) < len(args) {
		return commands.Run(ctx, args, env, s)
	}
	o, err := parseOptions(args, env)
	switch {
	case err != nil:
		return err
	case o.help:
		return commands.Run(ctx, []string{"help"}, nil, s)
	case o.version:
		return commands.Run(ctx, []string{"version"}, nil, s)
	}
	signal.Ignore(syscall.SIGPIPE) // a node outlives the reader of its log
	log, flush := newLogger(s.Err, o)
	defer flush()
	return serve(ctx, o, log)
}

// keyCommand is dbdb key.
func keyCommand() client.Command {
	return client.Command{Name: "key", Help: "generate a secret for --cluster-key or --token-file", Local: func(stdout io.Writer) error {
		_, err := fmt.Fprintln(stdout, rpc.NewSecret())
		return err
	}}
}

// exitCode is that of an error without one of its own.
func exitCode(err error) int {
	_, damaged := errors.AsType[*wal.CorruptError](err)
	_, locked := errors.AsType[*wal.LockedError](err)
	_, mismatch := errors.AsType[*wal.MismatchError](err)
	_, format := errors.AsType[*wal.FormatError](err)
	_, access := errors.AsType[*wal.AccessError](err)
	switch {
	case damaged:
		return exitCorrupt
	case locked || mismatch || format || access || errors.Is(err, raft.ErrNewerVersion):
		return exitData
	}
	return exitFailure
}
