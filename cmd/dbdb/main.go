// Command dbdb runs a node of a replicated key-value store, or a client command.
//
//	dbdb --node-id node1 --raft-port 2221 --http-port 8221 --bootstrap
//	dbdb --node-id node2 --raft-port 2222 --http-port 8222 --join localhost:8221
//
// This package handles flags, signals and exit codes. The node is in package internal/server, and
// the client commands are in package client. Begin with run.go.
package main

import (
	"context"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"

	"dbdb/cmd/dbdb/cli"
	"dbdb/cmd/dbdb/client"
	"dbdb/cmd/dbdb/internal/supervisor"
)

func main() {
	// After Ctrl-C, a script must not continue without the command for which dbdb lock has waited. Once that command
	// runs, package supervisor handles the signals instead.
	command := os.Args[1+client.CommandAt(os.Args[1:]):]
	stopsScript := len(command) > 0 && command[0] == "lock" && !signal.Ignored(syscall.SIGINT)
	wasInForeground := stopsScript && supervisor.IsInForeground() // After Ctrl-C, the shell may take the terminal back.
	var diesOfSIGINT atomic.Bool
	exit := func(code int) {
		if diesOfSIGINT.Load() {
			supervisor.DieOfSIGINT()
		}
		os.Exit(code)
	}

	ctx, cancel := context.WithCancel(context.Background())
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)
	go func() {
		for s := range signals {
			if stopsScript && s == syscall.SIGINT && (wasInForeground || supervisor.IsInForeground()) {
				signal.Ignore(syscall.SIGPIPE) // Ctrl-C may also have ended the reader of stderr.
				diesOfSIGINT.Store(true)
			}
			// On a second signal, exit without waiting for requests in flight. Shells report a signal as 128 plus its
			// number.
			if ctx.Err() != nil {
				exit(128 + int(s.(syscall.Signal)))
			}
			cancel()
		}
	}()
	exit(run(ctx, network{}, os.Args[1:], os.Environ(), cli.Streams{In: os.Stdin, Out: os.Stdout, Err: os.Stderr}))
}
