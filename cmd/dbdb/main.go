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
	"syscall"

	"dbdb/cmd/dbdb/cli"
)

func main() {
	ctx, cancel := context.WithCancel(context.Background())
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)
	go func() {
		<-signals
		cancel()
		// On a second signal, exit without waiting for requests in flight. Shells report a signal as 128 plus its
		// number.
		s, ok := (<-signals).(syscall.Signal)
		if ok {
			os.Exit(128 + int(s))
		}
	}()
	os.Exit(run(ctx, network{}, os.Args[1:], os.Environ(), cli.Streams{In: os.Stdin, Out: os.Stdout, Err: os.Stderr}))
}
