package cluster

import (
	"context"

	"dbdb/kvstore/api"
)

// This file keeps released names working. New code uses package api.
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

// Released names of values that moved to package api.
var (
	Busy       = api.Busy
	NewProblem = api.NewProblem
	Ready      = api.Ready
)

// Read is ClientRead for a linearizable read.
func (s *Server) Read(ctx context.Context) error { return s.ClientRead(ctx, false) }
