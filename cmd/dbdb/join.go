package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	"dbdb/cmd/dbdb/cli"
	"dbdb/cmd/dbdb/client"
	"dbdb/kvstore/cluster"
	"dbdb/kvstore/cluster/history"
	"dbdb/raft"
	"dbdb/rpc"
)

// Bounds of joining. The back-off doubles from the first to the last.
const (
	joinFirstPause = 200 * time.Millisecond
	joinLastPause  = 5 * time.Second
	joinAttempt    = 10 * time.Second // more than a leader may take to answer
	probeTimeout   = 2 * time.Second  // with HTTPS, a new connection needs three round trips, of 600 ms at most
)

// join asks the nodes at some addresses until a member adds this node, and returns the cluster's id. The
// member may be started later than this node.
func (p *process) join(ctx context.Context, addrs []string) (id string, err error) {
	begin := time.Now()
	timeout, cancel := context.WithTimeout(ctx, p.o.joinTimeout)
	defer cancel()
	var reason error // the last one that is not only the timeout
	for pause := joinFirstPause; ; pause = min(2*pause, joinLastPause) {
		id, err = p.askAll(timeout, addrs)
		if time.Since(begin) < p.o.joinTimeout || reason == nil { // a dial may end before timeout does
			reason = err
		}
		switch {
		case err == nil:
			return id, nil
		case ctx.Err() != nil:
			return "", ctx.Err()
		case isFinal(err):
			return "", err
		case !cluster.Pause(timeout, pause):
			return "", cmp.Or(ctx.Err(), fmt.Errorf("could not join within %v: %w", p.o.joinTimeout, reason))
		}
	}
}

// isFinal reports whether a retry is useless. Voters that are missing may return, and a new name takes its
// time to reach the leader's name server.
func isFinal(err error) bool {
	p, refused := errors.AsType[*cluster.Problem](err)
	e, ours := errors.AsType[*cli.Error](err)
	return refused && p.Code != "would_lose_quorum" && p.Code != "wrong_address" || ours && e.Code == exitUsage
}

// askAll asks each address once and returns the last error if all fail.
func (p *process) askAll(ctx context.Context, addrs []string) (id string, err error) {
	empty, unreachable := 0, 0
	for _, addr := range addrs {
		p.log.Info(p.o.nodeID+" is requesting to join", "address", addr)
		var reply cluster.MembersReply
		reply, err = p.ask(ctx, addr)
		if err == nil {
			p.log.Info(p.o.nodeID+" joined", "cluster", cluster.ShortCluster(reply.Cluster), "members", len(reply.Members))
			return reply.Cluster, nil
		}
		if isFinal(err) || ctx.Err() != nil {
			return "", err
		}
		p.log.Info(p.o.nodeID+" will retry joining", "address", addr, "err", err)
		if p.backend.newcomer.Load() != nil {
			p.backend.waitFor(fmt.Sprintf("%s is joining through %s: %v", p.o.nodeID, addr, err))
		}
		if errors.Is(err, errEmptyNode) {
			empty++
		} else if errors.Is(err, errUnreachable) {
			unreachable++
		}
	}
	// If all that respond are empty, one of them may be waiting for this node before it creates the cluster.
	p.backend.setJoining(empty == 0 || empty+unreachable < len(addrs))
	return "", err
}

// ask asks the member at addr to add this node, or to update its address.
func (p *process) ask(ctx context.Context, addr string) (cluster.MembersReply, error) {
	local, err := localAddress(ctx, addr)
	if err != nil {
		return cluster.MembersReply{}, err
	}
	request, err := p.request(local)
	if err != nil {
		return cluster.MembersReply{}, err
	}
	return p.send(ctx, addr, request)
}

// send asks the member at addr for its Raft address, and makes the request there.
func (p *process) send(ctx context.Context, addr string, request cluster.JoinRequest) (cluster.MembersReply, error) {
	ctx, cancel := context.WithTimeout(ctx, joinAttempt)
	defer cancel()
	member, raftAddr, err := findMember(ctx, addr)
	if err != nil {
		return cluster.MembersReply{}, err
	}
	p.backend.setJoining(true)
	reply, err := rpc.Ask(ctx, p.o.key, member, raftAddr, request.Message())
	if err != nil {
		return cluster.MembersReply{}, err
	}
	var members cluster.MembersReply
	status, body := cluster.ReadReply(reply)
	err = readAnswer(addr, client.Answer{Status: status, Body: body}, &members)
	if why, ok := errors.AsType[*cluster.Problem](err); ok && isRefusal(why, "name_taken", "would_lose_quorum") {
		command := cmp.Or(why.Command, why.Detail) // older leaders send no Command, but end Detail with it
		why.Detail = strings.Replace(why.Detail, command, command+" --http "+addr+p.o.forClients, 1)
	}
	return members, err
}

var (
	errEmptyNode   = errors.New("it has no cluster yet")
	errUnreachable = errors.New("cannot connect")
)

// findMember asks the node at an HTTP address for its identity and its Raft address.
func findMember(ctx context.Context, addr string) (member rpc.Identity, raftAddr string, err error) {
	a, err := client.Ask(ctx, addr, "/join")
	if err != nil {
		return member, "", err
	}
	if a.Status == http.StatusMethodNotAllowed {
		return member, "", &cluster.Problem{Code: "other_version", Detail: addr + " runs another version of dbdb: run the same dbdb on all nodes"}
	}
	if problem, _ := a.Problem(); problem.Code == "not_member" {
		if reply, _ := membersAt(ctx, addr); reply.Cluster == "" && reply.Members != nil {
			return member, "", errEmptyNode
		}
	}
	var i cluster.Invitation
	if err := readAnswer(addr, a, &i); err != nil {
		return member, "", err
	}
	host, port, err := net.SplitHostPort(i.RaftAddr)
	if err != nil {
		return member, "", fmt.Errorf("%s did not answer like a dbdb node", addr)
	}
	if cluster.IsLoopback(host) { // of that machine, which may be another one
		host, _, _ = net.SplitHostPort(addr)
	}
	return rpc.Identity{Cluster: i.Cluster, Self: raft.NodeID(i.ID)}, net.JoinHostPort(host, port), nil
}

// request has this node's identity and addresses. local is this machine's address on a
// connection to the cluster.
func (p *process) request(local string) (cluster.JoinRequest, error) {
	host, err := advertised(p.o, local)
	id := p.identity()
	return cluster.JoinRequest{
		ID: id.Node, Instance: id.Instance, Cluster: id.Cluster,
		RaftAddr: hostPort(host, p.o.raftPort), HTTPAddr: hostPort(host, p.o.httpPort),
	}, err
}

// localAddress is this machine's address on a connection to addr.
func localAddress(ctx context.Context, addr string) (string, error) {
	conn, err := (&net.Dialer{Timeout: probeTimeout}).DialContext(ctx, "tcp", addr)
	if err != nil {
		return "", fmt.Errorf("%w to %s: %w", errUnreachable, addr, history.RootCause(err))
	}
	defer conn.Close()
	host, _, err := net.SplitHostPort(conn.LocalAddr().String())
	return host, err
}
