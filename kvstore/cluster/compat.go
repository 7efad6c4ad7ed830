package cluster

import (
	"context"

	"dbdb/kvstore/api"
)

// This file keeps the names that earlier releases exported. A first reading can skip it.

// These types have moved to package api, which new code should use.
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

// These values have moved to package api, which new code should use.
var (
	Busy       = api.Busy
	NewProblem = api.NewProblem
	Ready      = api.Ready
)

// Read calls ClientRead for a linearizable read.
func (s *Server) Read(ctx context.Context) error { return s.ClientRead(ctx, false) }
