package server

import (
	"net"
	"os"
	"strconv"
	"syscall"

	"dbdb/kvstore/cluster/history"
)

// listen opens both ports, and returns the HTTP listener.
func (s *server) listen() (http net.Listener, err error) {
	if http, err = s.listenOn(s.cfg.HTTPPort, "HTTP"); err != nil {
		return nil, err
	}
	if s.raftListener, err = s.listenOn(s.cfg.RaftPort, "Raft"); err != nil {
		http.Close()
		return nil, err
	}
	if tcp, ok := http.(*net.TCPListener); ok {
		http = &drainingListener{TCPListener: tcp, maxHeld: s.maxClients / 2}
	}
	return http, nil
}

func (s *server) listenOn(port int, what string) (net.Listener, error) {
	addr := hostPort(s.cfg.Bind, port)
	l, err := s.cfg.Listen(addr)
	if err != nil {
		return nil, errorf(ErrListen, "cannot listen on %s (%s): %w", addr, what, history.RootCause(err))
	}
	return l, nil
}

// maxClients limits HTTP connections so that file descriptors remain for peers and the WAL.
func maxClients() (int, error) {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return 0, os.NewSyscallError("getrlimit", err)
	}
	return int(min(files.Cur/3, 4096)), nil
}

func hostPort(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }
