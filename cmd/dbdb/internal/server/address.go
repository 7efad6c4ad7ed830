package server

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"time"

	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
	"dbdb/raft"
)

// maintainAddress keeps this node's configured address current. It checks every change, because the
// log may have been behind at startup.
func (s *server) maintainAddress(ctx context.Context, b cluster.Backend) error {
	var checked raft.Member
	for {
		m, known := b.Info().Configuration.Member(s.identity().NodeID())
		if known && (m.RaftAddr != checked.RaftAddr || m.HTTPAddr != checked.HTTPAddr) {
			if err := s.correctAddress(ctx, b); err != nil {
				return err
			}
			checked = m
		}
		if !cluster.Pause(ctx, minBackoff) {
			return nil
		}
	}
}

// correctAddress retries updateAddress until it succeeds or is permanently rejected.
func (s *server) correctAddress(ctx context.Context, b cluster.Backend) error {
	begin := time.Now()
	level := slog.LevelWarn // for the first failure only
	for pause := minBackoff; ; pause = min(2*pause, maxBackoff) {
		err := s.updateAddress(ctx, b)
		if err == nil || ctx.Err() != nil {
			return nil
		}
		m, _ := b.Info().Configuration.Member(s.identity().NodeID())
		s.log.Log(ctx, level, "the cluster has an outdated address for this node", "raft", m.RaftAddr, "http", m.HTTPAddr, "err", err)
		level = slog.LevelDebug
		if time.Since(begin) > s.cfg.JoinTimeout && hasCode(err, api.UsedTwice.Code) {
			return identityError(err)
		}
		// The process at the old address may be stopping, and members that swap addresses wait for each other.
		transient := hasCode(err, api.UsedTwice.Code, api.AddressTaken.Code)
		if isFinal(err) && !transient || !cluster.Pause(ctx, pause) {
			return nil
		}
	}
}

// updateAddress requests a change if this node's address differs from the configured one.
func (s *server) updateAddress(ctx context.Context, b cluster.Backend) error {
	self, ok := b.Info().Configuration.Member(s.identity().NodeID())
	if !ok {
		return nil
	}
	// A restarted node keeps the address that it took from --peers, unless it has moved away from there.
	listed := []string{self.HTTPAddr}
	if len(b.Info().Configuration.Members) == 1 { // The only member has no connection that shows its new address.
		listed = append(listed, s.cfg.Peers...)
	}
	for _, addr := range listed {
		if s.listedHost.Load() == nil && s.mayAdvertise(addr) && s.isRunning(ctx, string(self.ID), addr) {
			s.noteListedAddress(addr)
		}
	}
	var last error
	for _, addr := range s.contacts(b, self.ID) {
		// On a connection to itself, loopback would tell nothing, so the host that the cluster knows is kept.
		local, _, err := net.SplitHostPort(self.RaftAddr)
		if addr != s.ownAddress() {
			local, err = s.localAddress(ctx, addr)
		}
		if err != nil {
			last = err
			continue
		}
		want, err := s.joinRequest(local)
		if err != nil || want.RaftAddr == self.RaftAddr && want.HTTPAddr == self.HTTPAddr {
			return err
		}
		want.Moved = true
		_, last = s.sendJoin(ctx, addr, want)
		if hasCode(last, api.UnknownField.Code) { // an older leader changes addresses only for one that joins
			want.Moved = false
			_, last = s.sendJoin(ctx, addr, want)
		}
		if last == nil {
			s.log.Info("the cluster has updated this node's address", "raft", want.RaftAddr, "http", want.HTTPAddr)
			return nil
		}
		if isFinal(last) {
			return last
		}
	}
	return last
}

// contacts returns --join or else the other members, followed by this node in case it is the leader.
func (s *server) contacts(b cluster.Backend, self raft.NodeID) []string {
	addrs := s.cfg.Join
	if len(addrs) == 0 {
		for _, m := range b.Info().Configuration.Members {
			if m.ID != self {
				addrs = append(addrs, m.HTTPAddr)
			}
		}
	}
	return append(addrs[:len(addrs):len(addrs)], s.ownAddress())
}

func (s *server) ownAddress() string { return hostPort(s.ownHost(), s.cfg.HTTPPort) }

// ownHost is the host at which this node reaches its own ports.
func (s *server) ownHost() string {
	if net.ParseIP(s.cfg.Bind).IsUnspecified() {
		return "localhost"
	}
	return s.cfg.Bind
}

// raftAddress is the advertised Raft address, or "" if peers cannot reach this node.
func (s *server) raftAddress(local string) string {
	self, err := s.joinRequest(local)
	if err != nil {
		return ""
	}
	return self.RaftAddr
}

// mayAdvertise reports whether addr is in --peers, and this node has no better host than that of addr.
// Another port in the list means that something forwards it, and may not forward the Raft port.
func (s *server) mayAdvertise(addr string) bool {
	_, port, _ := net.SplitHostPort(addr)
	hasNoHost := s.cfg.AdvertiseHost == "" && net.ParseIP(s.cfg.Bind).IsUnspecified()
	return hasNoHost && port == strconv.Itoa(s.cfg.HTTPPort) && slices.Contains(s.cfg.Peers, addr)
}

// noteListedAddress records that this node has reached itself at addr. Of several such addresses, the
// node keeps the first address that is not a loopback address.
func (s *server) noteListedAddress(addr string) {
	host, _, _ := net.SplitHostPort(addr)
	known := s.listedHost.Load()
	isBetter := known == nil || cluster.IsLoopback(*known) && !cluster.IsLoopback(host)
	if isBetter && s.mayAdvertise(addr) && !net.ParseIP(host).IsUnspecified() {
		s.listedHost.Store(&host)
	}
}

// advertisedHost prefers the host under which --peers lists this node, unless that is loopback and
// the cluster is elsewhere. For local, see advertised.
func (s *server) advertisedHost(local string) (string, error) {
	listed := s.listedHost.Load()
	isRemote := local != "" && !cluster.IsLoopback(local)
	if listed == nil || cluster.IsLoopback(*listed) && isRemote {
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
		if local == "" || cluster.IsLoopback(local) {
			return "localhost", nil
		}
		return local, nil
	case cluster.IsLoopback(cfg.Bind) && local != "" && !cluster.IsLoopback(local):
		// It would become a member that the others cannot reach.
		return "", errorf(ErrConfig, "%s listens on %s only, where the cluster cannot reach it: start it with --bind 0.0.0.0, or set --advertise-host to a host that forwards to it", cfg.NodeID, cfg.Bind)
	}
	return cfg.Bind, nil
}
