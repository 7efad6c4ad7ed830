package main

import (
	"context"
	"log/slog"
	"net"
	"time"

	"dbdb/kvstore/cluster"
	"dbdb/raft"
)

// keepAddress keeps this node's address in the configuration right: ports may have changed, and
// containers get new addresses. It checks each address that the configuration has, as this
// node's log may have been behind when it started.
func (p *process) keepAddress(ctx context.Context, b cluster.Backend) error {
	var checked raft.Member
	for {
		m, known := b.Info().Configuration.Member(p.identity().NodeID())
		if known && (m.RaftAddr != checked.RaftAddr || m.HTTPAddr != checked.HTTPAddr) {
			if err := p.correctAddress(ctx, b); err != nil {
				return err
			}
			checked = m
		}
		if !cluster.Pause(ctx, joinFirstPause) {
			return nil
		}
	}
}

// correctAddress asks the members to update this node's address, if it is wrong, until there is
// a leader that does.
func (p *process) correctAddress(ctx context.Context, b cluster.Backend) error {
	begin := time.Now()
	level := slog.LevelWarn // for the first failure only
	for pause := joinFirstPause; ; pause = min(2*pause, joinLastPause) {
		err := p.updateAddress(ctx, b)
		if err == nil || ctx.Err() != nil {
			return nil
		}
		m, _ := b.Info().Configuration.Member(p.identity().NodeID())
		p.log.Log(ctx, level, "the cluster has an outdated address for this node", "raft", m.RaftAddr, "http", m.HTTPAddr, "err", err)
		level = slog.LevelDebug
		if time.Since(begin) > p.o.joinTimeout && isRefusal(err, "used_twice") {
			return identityError(err)
		}
		// The process at the old address may be stopping, and members that swap addresses wait for each other.
		mayPass := isRefusal(err, "used_twice", "address_taken")
		if isFinal(err) && !mayPass || !cluster.Pause(ctx, pause) {
			return nil
		}
	}
}

// updateAddress compares this node's address, as a member sees it, with the configuration,
// and asks for a change if they differ.
func (p *process) updateAddress(ctx context.Context, b cluster.Backend) error {
	self, ok := b.Info().Configuration.Member(p.identity().NodeID())
	if !ok {
		return nil
	}
	var last error
	for _, addr := range p.contacts(b, self.ID) {
		// On a connection to itself, loopback would tell nothing, so the host that the cluster knows is kept.
		local, _, err := net.SplitHostPort(self.RaftAddr)
		if addr != p.ownAddress() {
			local, err = localAddress(ctx, addr)
		}
		if err != nil {
			last = err
			continue
		}
		want, err := p.request(local)
		if err != nil || want.RaftAddr == self.RaftAddr && want.HTTPAddr == self.HTTPAddr {
			return err
		}
		want.Moved = true
		_, last = p.send(ctx, addr, want)
		if isRefusal(last, "unknown_field") { // an older leader changes addresses only for one that joins
			want.Moved = false
			_, last = p.send(ctx, addr, want)
		}
		if last == nil {
			p.log.Info("the cluster has updated this node's address", "raft", want.RaftAddr, "http", want.HTTPAddr)
			return nil
		}
		if isFinal(last) {
			return last
		}
	}
	return last
}

// contacts are the HTTP addresses to ask: those of --join, else those of the other members.
// The last one is this node's own, in case it leads.
func (p *process) contacts(b cluster.Backend, self raft.NodeID) []string {
	addrs := p.o.join
	if len(addrs) == 0 {
		for _, m := range b.Info().Configuration.Members {
			if m.ID != self {
				addrs = append(addrs, m.HTTPAddr)
			}
		}
	}
	return append(addrs[:len(addrs):len(addrs)], p.ownAddress())
}

func (p *process) ownAddress() string {
	host := p.o.bind
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		host = "localhost"
	}
	return hostPort(host, p.o.httpPort)
}

// raftAddress is where other nodes reach this one, or "" if they cannot. local is as for
// advertised.
func (p *process) raftAddress(local string) string {
	self, err := p.request(local)
	if err != nil {
		return ""
	}
	return self.RaftAddr
}
