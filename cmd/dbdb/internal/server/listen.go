package server

import (
	"cmp"
	"net"
	"os"
	"strconv"
	"syscall"

	"dbdb/kvstore/cluster/history"
)

// listen opens both ports, and returns the HTTP listener.
func (s *server) listen() (http net.Listener, err error) {
	http, err = s.listenOn(s.cfg.HTTPPort, "HTTP")
	if err != nil {
		return nil, err
	}
	s.raftListener, err = s.listenOn(s.cfg.RaftPort, "Raft")
	if err != nil {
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

// connectionLimits divides the file descriptors between ordinary HTTP connections and watches, so that enough
// remain for a graceful shutdown, peers and the WAL.
func (s *server) connectionLimits() (clients, watches int, err error) {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return 0, 0, os.NewSyscallError("getrlimit", err)
	}
	files := cmp.Or(s.cfg.OpenFiles, int(min(limit.Cur, 1<<20)))
	clients = min(files/3, connectionLimit(availableMemory()))
	draining, peers, other := clients/2, min(clients/2, 256), 64
	return clients, min(max(files-clients-draining-peers-other, clients/4), 10_000), nil
}

// connectionLimit returns how many ordinary connections are safe in this much memory: 4 per MiB. An idle
// connection takes about 30 kB, and one whose client does not read up to 100 kB.
func connectionLimit(memory int64) int {
	return int(min(max(memory/(256<<10), 1024), 4096))
}

func hostPort(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }
