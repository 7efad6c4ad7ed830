package server

import (
	"net"
	"slices"
	"strconv"

	"dbdb/kvstore/hostport"
)

// This file chooses the host under which other nodes reach this node. That is --advertise-host, or else
// --bind. A node that binds to all addresses takes its host from --peers, or else from a connection to
// the cluster.

// ignoreUnspecifiedHost treats an --advertise-host of 0.0.0.0 or :: as unset. A peer that dialed such an
// address would reach its own machine.
func (s *server) ignoreUnspecifiedHost() {
	if net.ParseIP(s.cfg.AdvertiseHost).IsUnspecified() {
		s.log.Warn("--advertise-host " + s.cfg.AdvertiseHost + " is ignored, because each peer would connect to itself: give a host at which peers reach this node")
		s.cfg.AdvertiseHost = ""
	}
}

// raftAddress is the advertised Raft address, or "" if peers cannot reach this node.
func (s *server) raftAddress(local string) string {
	self, err := s.joinRequest(local)
	if err != nil {
		return ""
	}
	return self.RaftAddr
}

// derivesHost reports whether neither --advertise-host nor --bind names a host.
func (c Config) derivesHost() bool {
	return c.AdvertiseHost == "" && net.ParseIP(c.Bind).IsUnspecified()
}

// mayAdvertise reports whether this node may take its host from addr. That requires that addr is in --peers,
// and that the node derives its host. The port must also be this node's HTTP port: a
// different port implies port forwarding, which may not cover the Raft port.
func (s *server) mayAdvertise(addr string) bool {
	_, port, _ := net.SplitHostPort(addr)
	return s.cfg.derivesHost() && port == strconv.Itoa(s.cfg.HTTPPort) && slices.Contains(s.cfg.Peers, addr)
}

// noteListedAddress records that this node has reached itself at addr. Of several such addresses, the
// node keeps the first address that is not a loopback address.
func (s *server) noteListedAddress(addr string) {
	host, _, _ := net.SplitHostPort(addr)
	known := s.listedHost.Load()
	isBetter := known == nil || (hostport.IsLoopback(*known) && !hostport.IsLoopback(host))
	if isBetter && s.mayAdvertise(addr) && !net.ParseIP(host).IsUnspecified() {
		s.listedHost.Store(&host)
	}
}

// advertisedHost prefers the host under which --peers lists this node, unless that is loopback and
// the cluster is elsewhere. For local, see advertised.
func (s *server) advertisedHost(local string) (string, error) {
	listed := s.listedHost.Load()
	isRemote := local != "" && !hostport.IsLoopback(local)
	if listed == nil || (hostport.IsLoopback(*listed) && isRemote) {
		return advertised(s.cfg, local)
	}
	return *listed, nil
}

// advertised is the host under which other nodes reach this one. local is this machine's
// address on a connection to the cluster, or "" if there is none.
func advertised(cfg Config, local string) (string, error) {
	ip := net.ParseIP(cfg.Bind)
	switch {
	case cfg.AdvertiseHost != "":
		return cfg.AdvertiseHost, nil
	case ip != nil && ip.IsUnspecified():
		if local == "" || hostport.IsLoopback(local) {
			return "localhost", nil
		}
		return local, nil
	case hostport.IsLoopback(cfg.Bind) && local != "" && !hostport.IsLoopback(local):
		// This node would become a member that the other members cannot reach.
		return "", Errorf(ErrConfig, "%s listens on %s only, where the cluster cannot reach it: start it with --bind 0.0.0.0, or set --advertise-host to a host that forwards to it", cfg.NodeID, cfg.Bind)
	}
	return cfg.Bind, nil
}
