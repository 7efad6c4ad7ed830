package client

import (
	"net/http"
	"slices"
	"sync"
	"time"
)

// The configured endpoints define the cluster, and its ID changes with theirs in a recovery or a restore. But one
// response proves little: a stranger may have taken over one address, or a former member may have come back. So
// a response of another cluster only starts a census, which asks all configured endpoints at once.

const (
	// censusConns is the number of new connections on which a census asks each address, which may lead to
	// several nodes.
	censusConns   = 5
	censusTimeout = 2 * time.Second
	censusPause   = 500 * time.Millisecond
)

// sighting is a node's answer in a census.
type sighting struct {
	node    string
	cluster string // "" if there was no answer
	isReady bool
	members []string // their IDs
}

// reconsiderCluster starts a census, unless one is running or has just ended.
func (c *Client) reconsiderCluster() {
	if c.isCounting.Swap(true) {
		return
	}
	go func() {
		defer c.isCounting.Store(false)
		own := c.identity.current()
		chosen := chooseCluster(own, c.takeCensus(), len(c.endpoints.configured))
		c.identity.replace(own, chosen)
		sleep(c.lifetime, censusPause)
	}()
}

// chooseCluster returns the cluster that the configured endpoints define. The client never moves to a cluster
// that cannot serve it.
func chooseCluster(own string, census []sighting, endpoints int) string {
	var loyal []sighting
	for _, s := range census {
		if s.cluster == own {
			loyal = append(loyal, s)
		}
	}
	for _, other := range census {
		if other.cluster == own || !other.isReady {
			continue
		}
		hasMajority := countEndpoints(other.cluster, census) > endpoints/2
		if len(loyal) == 0 || hasMajority || other.wasRecoveredFrom(loyal) {
			return other.cluster
		}
	}
	return own
}

// countEndpoints counts the addresses at which this cluster has answered, and no other.
func countEndpoints(cluster string, census []sighting) int {
	isExclusive := map[string]bool{}
	for _, s := range census {
		if s.cluster == cluster {
			isExclusive[s.node] = true
		}
	}
	for _, s := range census {
		if s.cluster != cluster && s.cluster != "" {
			delete(isExclusive, s.node)
		}
	}
	return len(isExclusive)
}

// wasRecoveredFrom reports whether these nodes are the remains of the cluster from which this one was recovered:
// they cannot serve, and they list one of its members, which keeps its ID in a recovery.
func (s sighting) wasRecoveredFrom(former []sighting) bool {
	sharesMember := false
	for _, f := range former {
		if f.isReady {
			return false
		}
		for _, id := range f.members {
			sharesMember = sharesMember || slices.Contains(s.members, id)
		}
	}
	return sharesMember
}

// takeCensus returns the answers of the configured endpoints, in their order.
func (c *Client) takeCensus() []sighting {
	census := make([]sighting, len(c.endpoints.configured)*censusConns)
	var questions sync.WaitGroup
	for k := range census {
		questions.Go(func() { census[k] = c.sight(c.endpoints.configured[k/censusConns]) })
	}
	questions.Wait()
	return census
}

// sight asks the node behind one new connection.
func (c *Client) sight(node string) sighting {
	ctx, cancel := withTimeLimit(c.lifetime, censusTimeout)
	defer cancel()
	s := sighting{node: node}
	a := c.newAttempt(ctx, &call{}, node)
	defer a.cancel(nil)
	if c.dial(a) != nil {
		return s
	}
	defer func() { a.conn.Close() }()
	resp, err := c.ask(a.conn, a, call{Request: Request{Path: membersPath}})
	if err != nil {
		return s
	}
	view := parseMembership(resp)
	s.cluster, a.conn.cluster = view.Cluster, view.Cluster
	for _, m := range view.Members {
		s.members = append(s.members, m.ID)
	}
	if s.cluster == "" || c.reopen(a) != nil {
		return s
	}
	resp, err = c.ask(a.conn, a, call{Request: Request{Path: "/readyz"}, isAnonymous: true})
	s.isReady = err == nil && resp.Status == http.StatusOK && a.conn.cluster == s.cluster
	return s
}
