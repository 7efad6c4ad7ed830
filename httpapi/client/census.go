package client

import (
	"cmp"
	"net/http"
	"slices"
	"sync"
	"time"
)

// The configured endpoints define the cluster, and its ID changes with theirs in a recovery or a restore. But one
// response proves little: a stranger may have taken over one address, or a former member may have come back. So
// a response of another cluster only starts a census, which asks all configured endpoints at once.

const (
	// An address may lead to several nodes, so a census asks it on censusConns new connections. If only other
	// clusters answer, that may still be chance, so it asks again, censusRounds times in all.
	censusConns  = 5
	censusRounds = 5
	// censusTimeout limits each question. It outlasts a node's wait for a leader.
	censusTimeout = 3 * time.Second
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
		chosen := chooseCluster(own, c.takeCensus(own), len(c.endpoints.configured))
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
func (c *Client) takeCensus(own string) []sighting {
	answers := make([][]sighting, len(c.endpoints.configured))
	var questions sync.WaitGroup
	for k, node := range c.endpoints.configured {
		questions.Go(func() { answers[k] = c.sample(node, own) })
	}
	questions.Wait()
	return slices.Concat(answers...)
}

// sample returns the answers of the nodes behind one address.
func (c *Client) sample(node, own string) (answers []sighting) {
	isOwn := func(s sighting) bool { return s.cluster == own }
	isReady := func(s sighting) bool { return s.isReady }
	for range censusRounds {
		round := make([]sighting, censusConns)
		var questions sync.WaitGroup
		for k := range round {
			questions.Go(func() { round[k] = c.sight(node) })
		}
		questions.Wait()
		answers = append(answers, round...)
		if slices.ContainsFunc(round, isOwn) || !slices.ContainsFunc(round, isReady) {
			break
		}
	}
	return answers
}

// sight asks the node behind one new connection.
func (c *Client) sight(node string) sighting {
	s := sighting{node: node}
	a := c.newAttempt(c.lifetime, &call{}, node)
	defer a.cancel(nil)
	if c.dial(a) != nil {
		return s
	}
	defer func() { a.conn.Close() }()
	view := parseMembership(c.question(a, membersPath))
	for _, m := range view.Members {
		s.members = append(s.members, m.ID)
	}
	readiness := c.question(a, "/readyz")
	if readiness.Status/100 == 4 { // a proxy may pass only the requests for keys
		readiness = c.question(a, positionPath)
	}
	s.cluster = cmp.Or(view.Cluster, clusterOf(readiness))
	// An HTTP proxy may have sent the second question to another node. An old node names no cluster there.
	isSameCluster := cmp.Or(clusterOf(readiness), s.cluster) == s.cluster
	s.isReady = s.cluster != "" && isSameCluster && readiness.Status == http.StatusOK
	return s
}

// question returns the response to a GET on the connection of an attempt, or the zero value if there is none.
func (c *Client) question(a *attempt, path string) Response {
	timeout := time.AfterFunc(censusTimeout, func() { a.cancel(errSilent) })
	defer timeout.Stop()
	if c.reopen(a) != nil {
		return Response{}
	}
	resp, err := c.ask(a.conn, a, call{Request: Request{Path: path}})
	if err != nil {
		return Response{}
	}
	return resp
}
