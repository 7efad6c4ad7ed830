package httpapi

import (
	"context"
	"time"

	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
)

// This file keeps names from earlier releases working.

// Deprecated: use the types of the same names in packages api and cluster.
type (
	Backend       = cluster.Backend
	CatchingUp    = api.CatchingUp
	ClusterReply  = api.ClusterReply
	Founder       = api.Founder
	Info          = cluster.Info
	Invitation    = api.Invitation
	JoinRequest   = cluster.JoinRequest
	Member        = api.Member
	MemberStatus  = api.MemberStatus
	MembersReply  = api.MembersReply
	NodeEvent     = api.NodeEvent
	NodeReport    = api.NodeReport
	RaftNode      = cluster.RaftNode
	Requests      = api.Requests
	Span          = api.Span
	StatusReply   = api.StatusReply
	Summary       = api.Summary
	TransferReply = api.TransferReply
)

// Deprecated: use cluster.NodeNamePattern.
const NodeNamePattern = cluster.NodeNamePattern

// Deprecated: use the functions of the same names in package cluster.
var (
	IsLoopback   = cluster.IsLoopback
	OtherCluster = cluster.OtherCluster
	Pause        = cluster.Pause
	Quorum       = cluster.Quorum
	ReadReply    = cluster.ReadReply
	ShortCluster = cluster.ShortCluster
	ValidAddress = cluster.ValidAddress
	ValidHost    = cluster.ValidHost
)

// defaultCluster creates the cluster.Server for a caller that does not set Options.Cluster.
func defaultCluster(o Options) *cluster.Server {
	return cluster.New(cluster.Options{
		Backend: o.Backend, Store: o.Store, Logger: o.Logger,
		History: o.History, LeaderWait: o.LeaderWait, WriteDeadline: o.WriteDeadline,
	})
}

// AnnounceStop calls [cluster.Server.AnnounceStop].
func (s *Server) AnnounceStop() { s.cluster.AnnounceStop() }

// Drain calls [cluster.Server.Drain].
func (s *Server) Drain() { s.cluster.Drain() }

// ClientRequest calls [cluster.Server.ClientRequest].
func (s *Server) ClientRequest(message []byte, done func(reply []byte)) {
	s.cluster.ClientRequest(message, done)
}

// Observe calls [cluster.Server.Observe].
func (s *Server) Observe(ctx context.Context) { s.cluster.Observe(ctx) }

// Synced calls [cluster.Server.Synced].
func (s *Server) Synced(d time.Duration) { s.cluster.Synced(d) }
