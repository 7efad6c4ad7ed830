package server

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"

	"dbdb/cmd/dbdb/internal/httpclient"
	"dbdb/httpapi/client"
	"dbdb/kvstore/api"
)

// This file asks an address for its cluster, without a token. An address in the flags or in the configuration may have
// passed to any other program. So a member sends its token only to an address that has named the member's cluster.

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
	anonymous := r.Client
	anonymous.Tokens = nil
	request := client.Request{Path: "/readyz", Header: http.Header{api.ClusterHeader: {api.AnyCluster}}}
	resp, err := anonymous.Send(ctx, addr, request)
	return newSighting(addr, resp, err)
}

func newSighting(addr string, resp httpclient.Response, err error) sighting {
	n := sighting{addr: addr, soleVoterOf: resp.Header.Get(api.SoleVoterHeader), isHidden: accessError(addr, resp, err) != nil}
	if id := resp.Header.Get(api.ClusterHeader); id != api.AnyCluster { // Another program may echo the request's header.
		n.cluster = id
	}
	n.isReady = n.cluster != "" && resp.Status == http.StatusOK
	return n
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
