package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// row is a load that is measured on fresh servers.
type row struct {
	name, about string
	clients     int
	keys        int
	reads       bool // the clients get, otherwise they set
	filled      bool // every key has a value before the load
	// crash, if there is one, kills servers under the load; the row measures the outage.
	crash func(c *cluster) error

	fleet    bool // see fleetRows
	security security
	// load, if there is one, replaces the gets or sets.
	load loadFunc
	// scenario, if there is one, replaces the closed loop. It puts its figures in c.extra.
	scenario func(ctx context.Context, c *contestant, window time.Duration) error
}

// loadFunc sets up a closed loop. It returns a function for each client, which sends one request.
type loadFunc func(ctx context.Context, c *contestant) ([]func() error, error)

// closedLoop reports whether the stores can take turns. Otherwise each runs alone: other servers
// would disturb those that recover, and their watchers would exhaust the file descriptors.
func (r row) closedLoop() bool { return r.crash == nil && r.scenario == nil }

// skips reports whether a store cannot run the row.
func (r row) skips(p peer) bool { return r.fleet && p.open == nil }

const (
	serverCPU = "server-µs/op"
	clientCPU = "client-µs/op"
)

// metrics are what rows measure, in the order of the table.
var metrics = []struct{ unit, title string }{
	{"ops/s", "operations per second"},
	{serverCPU, "CPU time of all servers per operation, µs"},
	{clientCPU, "CPU time of the clients per operation, µs"},
	{"p99-ms", "99th percentile, ms"},
	{"refused-%", "requests refused with 429, %"},
	{"watches", "watches accepted"},
	{"notify-p50-ms", "from write to watcher, median, ms"},
	{"notify-p99-ms", "from write to watcher, 99th percentile, ms"},
	{"kB/watch", "server memory per watch, kB"},
	{"turns/s", "lock turns per second"},
	{"entries/turn", "log entries (etcd: revisions) per lock turn"},
	{"displacement", "mean distance from arrival order, places"},
	{"outage-ms", "longest outage for writes after kill -9, ms"},
	{"peak-MiB", "peak memory per server, MiB"},
}

// rowsAgainst are measured against another commit, unless others are asked for.
const rowsAgainst = "set1,set64,set256,get1,get64,get256"

// pickRows finds rows by name; "" are all, and "fleet" are the fleet rows.
func pickRows(names string, manyKeys int) (picked []row, err error) {
	var all []row
	for _, op := range []string{"set", "get"} {
		for _, n := range []int{1, 16, 64, 256} {
			about := fmt.Sprintf("%s, %d clients", op, n)
			if n == 1 {
				about = op + ", 1 client"
			}
			all = append(all, row{
				name: fmt.Sprint(op, n), about: about, clients: n, keys: 10_000, reads: op == "get", filled: op == "get",
			})
		}
	}
	all = append(all, row{
		name: "kill", about: "of the leader", clients: 16, keys: 10_000,
		crash: func(c *cluster) error { kill(c.leader); return nil },
	}, row{
		name: "restart", about: "of all servers, " + number(float64(manyKeys)) + " keys", clients: 16, keys: manyKeys, filled: true,
		crash: func(c *cluster) error { kill(c.nodes...); return c.start() },
	})
	all = append(all, fleetRows()...)
	if names == "" {
		return all, nil
	}
	for name := range strings.SplitSeq(names, ",") {
		if name == "fleet" {
			picked = append(picked, fleetRows()...)
			continue
		}
		k := slices.IndexFunc(all, func(r row) bool { return r.name == name })
		if k < 0 {
			var known []string
			for _, r := range all {
				known = append(known, r.name)
			}
			return nil, fmt.Errorf("no row %q: rows are %s, or fleet for all from %s on", name, strings.Join(known, ", "), fleetRows()[0].name)
		}
		picked = append(picked, all[k])
	}
	return picked, nil
}
