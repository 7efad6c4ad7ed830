package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"

	"dbdb/cmd/dbdb/client"
	"dbdb/kvstore/cluster"
	"dbdb/kvstore/cluster/history"
	"dbdb/raft"

	"golang.org/x/sync/errgroup"
)

// isRefusal reports whether an error is the refusal of a node with one of these codes.
func isRefusal(err error, codes ...string) bool {
	p, refused := errors.AsType[*cluster.Problem](err)
	return refused && slices.Contains(codes, p.Code)
}

// refusal returns why the node at an address tells nothing, although it runs, or nil. Such a node may
// belong to a cluster: taken for one that is down, it would get a second cluster beside it.
func refusal(addr string, a client.Answer, err error) error {
	p, _ := a.Problem()
	switch _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); {
	case untrusted || errors.Is(err, http.ErrSchemeMismatch):
		return silent(addr, history.RootCause(err).Error())
	case client.IsSilent(err):
		return silent(addr, "it accepts connections, but the request timed out")
	case string(a.Body) == client.SpeaksHTTPS:
		return silent(addr, "it uses HTTPS, which needs --tls-ca")
	case p.Code == "unauthorized":
		return silent(addr, p.Detail)
	}
	return nil
}

func silent(addr, why string) error {
	return &cluster.Problem{Code: "no_access", Detail: addr + " is reachable, but its cluster ID could not be read: " + why}
}

// readAnswer reads a body of JSON into reply, or returns the problem that the answer has.
func readAnswer(addr string, a client.Answer, reply any) error {
	p, isProblem := a.Problem()
	switch {
	case a.Status == http.StatusOK && json.Unmarshal(a.Body, reply) == nil:
		return nil
	case string(a.Body) == client.SpeaksHTTPS:
		return fmt.Errorf("%s uses HTTPS, which needs --tls-ca", addr) // another member may not yet
	case !isProblem:
		return fmt.Errorf("%s did not answer like a dbdb node (status %d)", addr, a.Status)
	case a.Refuses():
		return &p
	}
	return fmt.Errorf("%s: %s", addr, p.Detail)
}

// membersAt asks the node at an HTTP address for its members. The reply has neither members nor a
// cluster if the node has just started, or is none of dbdb. The error means that nothing answers, or is
// a refusal.
func membersAt(ctx context.Context, addr string) (reply cluster.MembersReply, err error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	a, err := client.Ask(ctx, addr, "/v1/members")
	if err != nil || a.Status != http.StatusOK || json.Unmarshal(a.Body, &reply) != nil {
		return cluster.MembersReply{}, cmp.Or(refusal(addr, a, err), err)
	}
	return reply, nil
}

// probe is the result of membersAt for one address.
type probe struct {
	cluster.MembersReply
	addr string
	err  error
}

// probePeers queries all addresses concurrently.
func probePeers(ctx context.Context, addrs []string) []probe {
	probes := make([]probe, len(addrs))
	var all sync.WaitGroup
	for k, addr := range addrs {
		all.Go(func() {
			reply, err := membersAt(ctx, addr)
			probes[k] = probe{reply, addr, err}
		})
	}
	all.Wait()
	return probes
}

// statusAt asks the node at an HTTP address for its status. Without an answer it is empty. The error
// is why a node that runs tells nothing.
func statusAt(ctx context.Context, addr string) (st cluster.StatusReply, err error) {
	a, err := client.Ask(ctx, addr, "/v1/status")
	if p, isProblem := a.Problem(); isProblem {
		return st, silent(addr, p.Detail)
	}
	if err != nil || a.Status != http.StatusOK {
		return st, refusal(addr, a, err)
	}
	_ = json.Unmarshal(a.Body, &st) // another program's answer has no name
	if st.Name != "" && st.Cluster == "" {
		if reply, err := membersAt(ctx, addr); err == nil && reply.Members == nil {
			return st, silent(addr, "it is starting")
		}
	}
	return st, nil
}

// statusOfAll asks all members at once, and returns the answers of those that run and belong to
// the cluster. The error is the first refusal.
func statusOfAll(ctx context.Context, members raft.Configuration, id string) ([]cluster.StatusReply, error) {
	answers := make([]cluster.StatusReply, len(members.Members))
	var all errgroup.Group
	for k, m := range members.Members {
		all.Go(func() (err error) {
			answers[k], err = statusAt(ctx, m.HTTPAddr)
			return err
		})
	}
	err := all.Wait()
	return slices.DeleteFunc(answers, func(st cluster.StatusReply) bool {
		_, member := members.Member(raft.NodeID(st.ID))
		return !member || st.Cluster != id
	}), err
}
