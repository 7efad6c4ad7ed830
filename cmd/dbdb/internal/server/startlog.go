package server

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"dbdb/cmd/dbdb/internal/replay"
	"dbdb/kvstore/api"
	"dbdb/kvstore/hostport"
	"dbdb/kvstore/usertext"
	"dbdb/raft"
)

// logStart logs the node's addresses and suggests the next command.
func (s *server) logStart() {
	program := usertext.ShellQuote(os.Args[0])
	next := program + " status --http " + usertext.ShellQuote(s.ownAddress()) + s.cfg.ClientFlags
	data, _ := os.ReadDir(s.cfg.DataDir)
	// On the first start of a single node, suggest the command that adds a second node.
	if s.cfg.Bootstrap && len(s.cfg.Peers) == 0 && len(data) == 0 {
		host, _ := advertised(s.cfg, "")
		step := 1
		if s.cfg.RaftPort+1 == s.cfg.HTTPPort || s.cfg.HTTPPort+1 == s.cfg.RaftPort {
			step = 2 // The two ports are adjacent, so a step of 1 would suggest a port that this node uses.
		}
		next = fmt.Sprintf("%s --node-id %s --raft-port %d --http-port %d --join %s%s", program, nextName(s.cfg.NodeID),
			s.cfg.RaftPort+step, s.cfg.HTTPPort+step, usertext.ShellQuote(hostPort(host, s.cfg.HTTPPort)), s.cfg.NodeFlags)
		if !hostport.IsLoopback(s.cfg.Bind) {
			next += " --bind 0.0.0.0"
		}
		if len(s.cfg.MissingSecrets()) > 0 {
			next += " --insecure"
		}
	}
	s.log.Info(s.cfg.NodeID+" starts", "start", true, "http", hostPort(s.cfg.Bind, s.cfg.HTTPPort), "raft", hostPort(s.cfg.Bind, s.cfg.RaftPort),
		"data", s.cfg.DataDir, "next", next)
}

// nextName suggests a name for the next node: node2 after node1.
func nextName(name string) string {
	base := strings.TrimRight(name, "0123456789")
	number, _ := strconv.Atoi(name[len(base):])
	return fmt.Sprintf("%s%d", base, max(number+1, 2))
}

// logRestart logs the stored membership, and the flags that it overrides.
func (s *server) logRestart(id string, self raft.NodeID, restored raft.Restored) {
	c := replay.Configuration(restored)
	relation, ignored := self.Name()+" is already a member of", ""
	_, listed := c.Member(self)
	switch {
	case !listed:
		relation = "the log does not list this node as a member of" // The node was removed, or its log is behind.
	case s.cfg.Bootstrap:
		ignored = "; --bootstrap ignored"
	case len(s.cfg.Join) > 0:
		ignored = "; --join ignored"
	}
	s.log.Info(fmt.Sprintf("%s cluster %s (term %d, voters: %d)%s", relation, api.ShortCluster(id), restored.Term, c.Voters(), ignored))
}
