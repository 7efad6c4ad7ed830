package server

import (
	"context"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"dbdb/cmd/dbdb/internal/httpclient"
	"dbdb/httpapi/client"
	"dbdb/kvstore/api"
)

// This file asks an address for its cluster, without a token. An address in the flags or in the configuration may have
// passed to any other program. So a member sends its token only to an address that has named the member's cluster.
// A node that is joining or forming a cluster sends it only to an address that has responded like a dbdb node.

// sighting is what a node tells anybody about itself.
type sighting struct {
	addr        string
	cluster     string // the start of the cluster's ID, or "" if the node is down, is starting or has halted
	soleVoterOf string // see api.SoleVoterHeader
	isReady     bool
	isHidden    bool // something runs at the address, but its response cannot be read; see accessError
}

func (n sighting) isIn(cluster string) bool { return isSameCluster(n.cluster, cluster) }

func (n sighting) isOutside(cluster string) bool { return n.cluster != "" && !n.isIn(cluster) }

// serves returns the cluster that the node serves, or is about to serve without any other node. Otherwise it returns "".
func (n sighting) serves() string {
	if n.isReady {
		return n.cluster
	}
	return n.soleVoterOf
}

// isSameCluster compares two cluster IDs, either of which may be shortened.
func isSameCluster(a, b string) bool {
	return a != "" && b != "" && (strings.HasPrefix(a, b) || strings.HasPrefix(b, a))
}

// glance asks the node at addr for its readiness.
func (r prober) glance(ctx context.Context, addr string) sighting {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	resp, err := r.readiness(ctx, addr)
	n := sighting{addr: addr, cluster: clusterOf(resp), soleVoterOf: resp.Header.Get(api.SoleVoterHeader)}
	n.isReady = n.cluster != "" && resp.Status == http.StatusOK
	n.isHidden = accessError(addr, resp, err) != nil
	return n
}

// readiness requests /readyz without a token.
func (r prober) readiness(ctx context.Context, addr string) (httpclient.Response, error) {
	anonymous := r.Client
	anonymous.Tokens = nil
	request := client.Request{Path: "/readyz", Header: http.Header{api.ClusterHeader: {api.AnyCluster}}}
	return anonymous.Send(ctx, addr, request)
}

func clusterOf(resp httpclient.Response) string {
	if id := resp.Header.Get(api.ClusterHeader); id != api.AnyCluster { // Another program may echo the request's header.
		return id
	}
	return ""
}

// firstCheck matches the start of the /readyz of a node that is not ready.
var firstCheck = regexp.MustCompile(`^\[[+-]\](running|` + api.HaltedCheck + `) `)

// Get sends a request with the token, but only to an address that responds like a dbdb node. Otherwise it returns the
// response that has shown the difference.
func (r prober) Get(ctx context.Context, addr, path string) (httpclient.Response, error) {
	if r.Tokens != nil {
		resp, err := r.readiness(ctx, addr)
		if clusterOf(resp) == "" && !firstCheck.Match(resp.Body) {
			return resp, err
		}
	}
	return r.Client.Get(ctx, addr, path)
}

// getTimeout is probeTimeout for a Get on a new connection, which takes one more round trip if there is a token.
func (r prober) getTimeout() time.Duration {
	if r.Tokens != nil {
		return probeTimeout + probeTimeout/3
	}
	return probeTimeout
}

// glanceAtAll queries all addresses concurrently. Each query has its own connection, as in probePeers.
func (s *server) glanceAtAll(ctx context.Context, addrs []string) []sighting {
	sightings := make([]sighting, len(addrs))
	var all sync.WaitGroup
	for k, addr := range addrs {
		all.Go(func() { sightings[k] = s.glanceAnew(ctx, addr) })
	}
	all.Wait()
	return slices.Compact(sightings)
}

// glanceAnew is glance on a new connection.
func (s *server) glanceAnew(ctx context.Context, addr string) sighting {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	conn, err := s.cfg.Dial(ctx, addr)
	if err != nil {
		return sighting{addr: addr}
	}
	defer conn.Close()
	return s.proberOn(conn).glance(ctx, addr)
}

// isOurs reports whether the node at addr names this node's cluster, and so may be sent a token.
func (s *server) isOurs(ctx context.Context, addr string) bool {
	return s.probe.glance(ctx, addr).isIn(s.identity().Cluster)
}

// ownNodes returns those addresses at which a node names this node's cluster.
func (s *server) ownNodes(ctx context.Context, addrs []string) (own []string) {
	for _, n := range s.glanceAtAll(ctx, addrs) {
		if n.isIn(s.identity().Cluster) {
			own = append(own, n.addr)
		}
	}
	return own
}
