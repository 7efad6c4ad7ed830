package cluster

import (
	"context"

	"dbdb/kvstore/api"
)

// This file keeps the names that earlier releases exported.

// Deprecated: use the types of the same names in package api.
type (
	CatchingUp    = api.CatchingUp
	Check         = api.Check
	ClusterReply  = api.ClusterReply
	Founder       = api.Founder
	Invitation    = api.Invitation
	Member        = api.Member
	MemberStatus  = api.MemberStatus
	MembersReply  = api.MembersReply
	NodeEvent     = api.NodeEvent
	NodeReport    = api.NodeReport
	Problem       = api.Problem
	Requests      = api.Requests
	Span          = api.Span
	StatusReply   = api.StatusReply
	Summary       = api.Summary
	TransferReply = api.TransferReply
)

// Deprecated: use the values of the same names in package api.
var (
	Busy       = api.Busy
	NewProblem = api.NewProblem
	Ready      = api.Ready
)

// Read calls ClientRead for a linearizable read.
func (s *Server) Read(ctx context.Context) error { return s.ClientRead(ctx, false) }
