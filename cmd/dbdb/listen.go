package main

import (
	"net"
	"os"
	"strconv"
	"syscall"

	"dbdb/cmd/dbdb/cli"
	"dbdb/kvstore/cluster"
	"dbdb/kvstore/cluster/history"
)

// listen opens both ports of a node.
func listen(o options) (raft, http net.Listener, err error) {
	clients, err := maxClients()
	if err != nil {
		return nil, nil, err
	}
	if http, err = listenOn(o.bind, o.httpPort, "HTTP"); err != nil {
		return nil, nil, err
	}
	if raft, err = listenOn(o.bind, o.raftPort, "Raft"); err != nil {
		http.Close()
		return nil, nil, err
	}
	return raft, &drainingListener{TCPListener: http.(*net.TCPListener), maxHeld: clients / 2}, nil
}

func listenOn(host string, port int, what string) (net.Listener, error) {
	addr := hostPort(host, port)
	l, err := listenTCP(addr)
	if err != nil {
		return nil, cli.Exit(exitListen, "cannot listen on %s (%s): %w", addr, what, history.RootCause(err))
	}
	return l, nil
}

// maxClients is how many HTTP connections the process can have open. The other file descriptors
// are for connections to the Raft port, the log and snapshots. Without a descriptor for its next
// file, the log stops the node.
func maxClients() (int, error) {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return 0, os.NewSyscallError("getrlimit", err)
	}
	return int(min(files.Cur/3, 4096)), nil
}

func hostPort(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

// advertised is the host under which other nodes reach this one. local is this machine's
// address on a connection to the cluster, or "" if there is none.
func advertised(o options, local string) (string, error) {
	ip := net.ParseIP(o.bind)
	switch {
	case o.advertiseHost != "":
		return o.advertiseHost, nil
	case ip != nil && ip.IsUnspecified():
		if local == "" || cluster.IsLoopback(local) {
			return "localhost", nil
		}
		return local, nil
	case cluster.IsLoopback(o.bind) && local != "" && !cluster.IsLoopback(local):
		// It would become a member that the others cannot reach.
		return "", misuse("%s listens on %s only, where the cluster cannot reach it: start it with --bind 0.0.0.0, or set --advertise-host to a host that forwards to it", o.nodeID, o.bind)
	}
	return o.bind, nil
}
