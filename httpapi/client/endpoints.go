package client

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	discoveryPeriod  = 10 * time.Second
	discoveryTimeout = 3 * time.Second
)

// endpoints are the addresses to try. The configured ones always stay, because the addresses that members
// advertise may be unreachable from behind a proxy or from outside a container network.
type endpoints struct {
	configured []string // never changes

	mu         sync.Mutex
	discovered []string
	cluster    string // the ID that was verified at the discovered ones
	preferred  string // the node to try first
}

func (e *endpoints) all() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Concat(e.configured, e.discovered)
}

// after returns all nodes in turn, beginning after this one, or with the preferred one if it is "".
func (e *endpoints) after(node string) []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	all := slices.Concat(e.configured, e.discovered)
	first := slices.Index(all, node) + 1
	if node == "" {
		first = max(slices.Index(all, e.preferred), 0)
	}
	return slices.Concat(all[first:], all[:first])
}

func (e *endpoints) prefer(node string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.preferred = node
}

// avoid makes later requests begin at another node.
func (e *endpoints) avoid(node string) {
	if e.after("")[0] == node {
		e.prefer(e.after(node)[0])
	}
}

// isForeign reports whether a progress marker shows that another cluster has taken over a discovered address.
func (e *endpoints) isForeign(node, since string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return !slices.Contains(e.configured, node) && !isOf(e.cluster, since)
}

// isOf reports whether a position or resume token is of this cluster. Both begin with a prefix of its ID.
func isOf(cluster, position string) bool {
	prefix, _, _ := strings.Cut(position, "-")
	return cluster != "" && strings.HasPrefix(cluster, prefix)
}

// Endpoints returns the addresses that the client uses: the configured ones, then the discovered ones.
func (c *Client) Endpoints() []string { return c.endpoints.all() }

// membership is a node's response to GET /v1/members. Cluster is empty if there was none.
type membership struct {
	Cluster string
	Members []struct{ HTTPAddr string }
}

func (c *Client) trackMembers(ctx context.Context) {
	for pause := time.Duration(0); sleep(ctx, pause); {
		if pause = discoveryPeriod; c.discover(ctx) == "" {
			pause = time.Second
		}
	}
}

// discover updates the discovered endpoints, and returns the cluster's ID. It asks every known node, since
// some may be removed or partitioned. An address counts only once this cluster has responded there: through a
// tunnel, localhost:8222 may be another cluster, in which every lock is free.
func (c *Client) discover(ctx context.Context) string {
	e := &c.endpoints
	cluster := e.cluster // only this goroutine writes it
	known, views := e.all(), map[string]membership{}
	c.fetchMembers(ctx, known, views)
	// The configured endpoints define the cluster. Its ID changes in a recovery, after which former members may
	// still report the old one, so the ID under which requests are served comes first.
	served := cluster
	if p := c.position.Load(); p != nil && p.value != "" {
		served = p.value
	}
	k := slices.IndexFunc(e.configured, func(node string) bool { return isOf(views[node].Cluster, served) })
	if k < 0 {
		k = slices.IndexFunc(e.configured, func(node string) bool { return views[node].Cluster != "" })
	}
	if k >= 0 && views[e.configured[k]].Cluster != cluster {
		cluster, known = views[e.configured[k]].Cluster, e.configured
	}
	var members []string
	for _, node := range known {
		for _, m := range views[node].Members {
			if views[node].Cluster == cluster && m.HTTPAddr != "" && !slices.Contains(members, m.HTTPAddr) {
				members = append(members, m.HTTPAddr)
			}
		}
	}
	if len(members) == 0 { // no node responded, so nothing is known to have changed
		members = known
	}
	c.fetchMembers(ctx, members, views)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.cluster = cluster
	e.discovered = slices.DeleteFunc(slices.Clone(members), func(node string) bool {
		isDown := views[node].Cluster == "" && slices.Contains(known, node)
		return slices.Contains(e.configured, node) || views[node].Cluster != cluster && !isDown
	})
	return cluster
}

// fetchMembers adds the views of the nodes that have none yet.
func (c *Client) fetchMembers(ctx context.Context, nodes []string, views map[string]membership) {
	ctx, cancel := context.WithTimeout(ctx, discoveryTimeout)
	defer cancel()
	fetched := make([]membership, len(nodes))
	var requests sync.WaitGroup
	for k, node := range nodes {
		if view, asked := views[node]; asked {
			fetched[k] = view
			continue
		}
		requests.Go(func() {
			if resp, _ := c.Send(ctx, node, Request{Path: "/v1/members"}); resp.Status == http.StatusOK {
				_ = json.Unmarshal(resp.Body, &fetched[k]) // another program's response has no cluster
			}
		})
	}
	requests.Wait()
	for k, node := range nodes {
		views[node] = fetched[k]
	}
}
