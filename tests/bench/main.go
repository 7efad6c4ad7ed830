// Command bench compares dbdb with etcd and with stores on hashicorp/raft and Dragonboat, or with
// another commit of dbdb. The stores take turns with three servers on this machine, and every
// value that a client reads is checked. It needs Linux.
//
//	make bench                             all rows, 3 rounds: about 50 minutes
//	make bench ROWS=readme                 the rows of the top-level README, 5 rounds of 10 s: 13 minutes
//	make bench ROWS=set64,get64 ROUNDS=5
//	make bench ROWS=network                2, 10 and 70 ms between the nodes, and swing: 8 minutes
//	make bench ROWS=swing                  10 to 110 ms, anew every second: 2 minutes
//	make bench ROWS=fleet                  watches, locks, lists, tokens and TLS: 5 minutes
//	make bench ROWS=kill,freeze            failover after a crash and after a freeze, with default timeouts
//	make bench ROWS=failover               the same with equal timeouts, 30 faults each: 4 minutes
//	make bench AGAINST=HEAD~3              this tree and that commit, 10 rounds: 10 minutes
//	make bench FLAGS=-keyed                writes with and without an idempotency key
//	make bench FLAGS='-out /tmp'           also writes bench.txt there
//	make bench FLAGS='-profile /tmp/p'     also profiles the servers with perf
//
// To remeasure only some rows of README.md, append the output of their run to bench.txt. make generate
// then deletes the earlier figures of those rows. The rows of the top-level README must all come from one run
// with ROWS=readme.
//
//	make bench ROWS=readme FLAGS='-out /tmp'
//	cat /tmp/bench.txt >>tests/bench/bench.txt
//	make generate
//
// To read the code, begin with rows.go, network.go, failover.go and fleet.go (what is measured),
// measure.go (how), peers.go (the stores) and keys.go (how responses are verified). The other files are:
//
//   - cluster.go and security.go: starting a store's three servers, with or without tokens and TLS.
//   - load.go and client.go: clients in a closed loop. http.go and etcd.go send their requests.
//   - app.go, app_dbdb.go and app_etcd.go: the official clients, for the fleet rows.
//   - watch.go and lock.go: the watch and lock rows.
//   - describe.go: the hardware and versions of a run. The package tests/benchreport presents the figures.
//   - against.go and profile.go: checking out another commit, and profiling the servers.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"slices"
	"syscall"
	"time"

	"dbdb/tests/benchreport"
	"dbdb/tests/testkit"
)

const defaultRestartKeys = 200_000

type options struct {
	rows, against, out string
	profile            string
	rounds, keys       int
	seconds            float64
	keyed              bool
	linkBinary         string // set by run
}

func main() {
	testkit.ClearSettings()
	var o options
	flag.StringVar(&o.rows, "rows", "", "what to measure (default all, with -against "+rowsAgainst+")")
	flag.IntVar(&o.rounds, "rounds", 0, "how often (default 3, for readme 5, with -against 10)")
	flag.StringVar(&o.against, "against", "", "a commit of dbdb to measure instead of other stores")
	flag.BoolVar(&o.keyed, "keyed", false, "compare dbdb's writes with and without an idempotency key, instead of other stores")
	flag.Float64Var(&o.seconds, "seconds", 0, "how long to measure each load (default 2, for fleet rows 1.5, for readme 10, for swing 8, for kill-equal and freeze-equal 30, with one fault after each second)")
	flag.IntVar(&o.keys, "keys", defaultRestartKeys, "how many keys the servers have in the row restart")
	flag.StringVar(&o.out, "out", "", "a directory for bench.txt")
	flag.StringVar(&o.profile, "profile", "", "a directory for CPU profiles of the servers, taken with perf, and their binaries")
	flag.Parse()

	// The load shares the cores with the servers: collect its garbage less often.
	debug.SetGCPercent(400)
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	if err := run(ctx, o); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options) (err error) {
	tmp, err := os.MkdirTemp("", "dbdb-bench-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(tmp)) }()
	r := &results{peers: others, values: map[benchreport.Cell][]float64{}}
	rounds, names := 3, o.rows
	if o.keyed {
		r.peers, names = []peer{dbdb("keyed", "../.."), dbdb("unkeyed", "../..")}, cmp.Or(names, "set64")
		r.peers[0].dial = dialKeyed
	} else if o.against != "" {
		old, remove, err := checkOut(ctx, o.against, filepath.Join(tmp, "old"))
		if err != nil {
			return err
		}
		defer remove()
		r.peers = []peer{dbdb("now", "../.."), old}
		rounds, names = 10, cmp.Or(names, rowsAgainst)
	}
	if o.rows == "readme" {
		rounds = max(rounds, readmeRounds)
	}
	o.rounds = cmp.Or(o.rounds, rounds)
	if r.rows, err = pickRows(names, o.keys); err != nil {
		return err
	}
	r.peers = slices.DeleteFunc(r.peers, func(p peer) bool {
		return !slices.ContainsFunc(r.rows, func(row row) bool { return !row.skips(p) })
	})
	binaries, err := filepath.Abs(cmp.Or(o.profile, tmp)) // perf report needs them for symbols
	if err != nil {
		return err
	}
	for k := range r.peers {
		if err := r.peers[k].build(ctx, binaries); err != nil {
			return err
		}
	}
	o.linkBinary = filepath.Join(tmp, "link")
	if err := goBuild(ctx, ".", "./link", o.linkBinary); err != nil {
		return err
	}
	text := describe(o, tmp)
	fmt.Print(text)
	err = r.measure(ctx, o, tmp)
	if len(r.values) > 0 {
		fmt.Print(r.report().Table())
	}
	if err != nil || o.out == "" {
		return err
	}
	return os.WriteFile(filepath.Join(o.out, "bench.txt"), []byte(text+r.report().Table()), 0o644)
}

// results are what a run measures, and its figures so far.
type results struct {
	peers  []peer
	rows   []row
	values map[benchreport.Cell][]float64 // by round
}

func (r *results) report() *benchreport.Results {
	report := &benchreport.Results{Values: r.values}
	for _, p := range r.peers {
		report.Stores = append(report.Stores, p.name)
	}
	for _, row := range r.rows {
		report.Loads = append(report.Loads, row.about)
	}
	return report
}

// measure runs each row in each round. Each round begins with another peer.
func (r *results) measure(ctx context.Context, o options, tmp string) error {
	begin, done, total := time.Now(), 0, o.rounds*len(r.rows)
	for round := range o.rounds {
		for _, row := range r.rows {
			done++
			if round > 0 && row.hasOneRound(o) {
				continue
			}
			peers := slices.DeleteFunc(slices.Clone(r.peers), row.skips)
			first := round % len(peers)
			peers = slices.Concat(peers[first:], peers[:first])
			together := len(peers)
			if !row.closedLoop() {
				together = 1
			}
			for group := range slices.Chunk(peers, together) {
				all, err := row.measure(ctx, group, tmp, o)
				if err != nil {
					return fmt.Errorf("%s, %w", row.name, err)
				}
				for k, f := range all {
					r.add(row, group[k], f)
				}
			}
			left := time.Since(begin) / time.Duration(done) * time.Duration(total-done)
			fmt.Fprintf(os.Stderr, "round %d of %d, %v left\n", round+1, o.rounds, left.Round(time.Second))
		}
	}
	return nil
}

func (r *results) add(row row, p peer, f figures) {
	fmt.Fprintf(os.Stderr, "%s, %s:", row.name, p.name)
	for _, m := range benchreport.Metrics {
		if v, ok := f[m.Unit]; ok {
			c := benchreport.Cell{Unit: m.Unit, Load: row.about, Store: p.name}
			r.values[c] = append(r.values[c], v)
			fmt.Fprintf(os.Stderr, " %s %s", benchreport.Number(v), m.Unit)
		}
	}
	fmt.Fprintln(os.Stderr)
}
