package httpapi

import (
	"net/http"

	"dbdb/kvstore/api"
	"dbdb/kvstore/cluster"
)

const (
	// clusterHeader names the cluster that the client expects in a request, and this node's cluster in the response.
	clusterHeader = "Dbdb-Cluster"
	// anyCluster only asks for this node's cluster.
	anyCluster = "*"
)

// clusterPrefix returns the part of a cluster's ID that clusterHeader, positions and resume tokens contain.
func clusterPrefix(id string) string { return id[:min(8, len(id))] }

// identify handles clusterHeader, and rejects a request that is meant for another cluster. It comes before
// authentication, so that a client can check an address before it sends its token there.
func (s *Server) identify(w http.ResponseWriter, r *http.Request) error {
	for _, expected := range r.Header[clusterHeader] {
		own := clusterPrefix(s.backend.Info().Cluster)
		if own != "" {
			w.Header()[clusterHeader] = []string{own}
		}
		switch {
		case expected == anyCluster:
		case own == "" && !describesNode(r): // the request would wait, and the node may join any cluster meanwhile
			return api.NotMember.Because("%s", s.backend.Info().Waits)
		case own != "" && clusterPrefix(expected) != own:
			return api.OtherCluster.Because("this node belongs to cluster %s, not %q; nothing was done", own, cluster.Shorten(expected))
		}
	}
	return nil
}

// describesNode reports whether a request only reads the state of the node, which needs no cluster.
func describesNode(r *http.Request) bool {
	e := endpointOf(r)
	isRead := e.method == http.MethodGet || e.method == http.MethodOptions
	return isRead && e.pattern != "/get" && e.pattern != listPath && e.pattern != keyPattern
}
