package main

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"
)

// results are the figures of all rounds.
type results struct {
	peers  []peer
	rows   []row
	values map[cell][]float64 // by round
}

type cell struct{ unit, row, peer string }

// rowsWith are the rows that measure something in a unit.
func (r *results) rowsWith(unit string) (with []row) {
	for _, row := range r.rows {
		if len(r.values[cell{unit, row.name, r.peers[0].name}]) > 0 {
			with = append(with, row)
		}
	}
	return with
}

// table has the medians, and the ratio of the first peer to each other one.
func (r *results) table() string {
	w := &strings.Builder{}
	fmt.Fprintf(w, "Medians; ratios are of the same round, with the lowest and the highest.\n\n%-32s", "")
	for k, p := range r.peers {
		fmt.Fprintf(w, " %10s", p.name)
		if k > 0 {
			fmt.Fprintf(w, " %19s", r.peers[0].name+"/"+p.name)
		}
	}
	for _, m := range metrics {
		title := "\n\n" + m.title
		for _, row := range r.rowsWith(m.unit) {
			first := r.values[cell{m.unit, row.name, r.peers[0].name}]
			fmt.Fprintf(w, "%s\n  %-30s", title, row.about)
			title = ""
			for k, p := range r.peers {
				values := r.values[cell{m.unit, row.name, p.name}]
				fmt.Fprintf(w, "%11s", number(median(values)))
				if k > 0 {
					fmt.Fprintf(w, " %19s", ratio(first, values))
				}
			}
		}
	}
	return w.String() + "\n"
}

// ratio divides round by round, because the machine may be faster in one round than in
// another: the median, the least and the largest.
func ratio(ours, theirs []float64) string {
	var all []float64
	for round := range min(len(ours), len(theirs)) {
		if theirs[round] != 0 {
			all = append(all, ours[round]/theirs[round])
		}
	}
	if len(all) == 0 {
		return ""
	}
	return fmt.Sprintf("%.2f (%.2f–%.2f)", median(all), slices.Min(all), slices.Max(all))
}

// median of no values is not a number.
func median(values []float64) float64 {
	if len(values) == 0 {
		return math.NaN()
	}
	s := slices.Sorted(slices.Values(values))
	return (s[(len(s)-1)/2] + s[len(s)/2]) / 2
}

// skipped stands for the figure of a store that does not run a row.
const skipped = "–"

// number has three digits or more, and commas between thousands.
func number(v float64) string {
	switch {
	case math.IsNaN(v):
		return skipped
	case v < 10:
		return fmt.Sprintf("%.2f", v)
	case v < 100:
		return fmt.Sprintf("%.1f", v)
	}
	digits := fmt.Sprintf("%.0f", v)
	for at := len(digits) - 3; at > 0; at -= 3 {
		digits = digits[:at] + "," + digits[at:]
	}
	return digits
}

// sameGC is a line of a run's description.
const sameGC = "The hashicorp and dragonboat stores have dbdb's GC settings.\n"

// describe names what the figures depend on.
func describe(o options, dir string) string {
	commit, _ := exec.Command("git", "describe", "--always", "--dirty").Output()
	cpu, _ := os.ReadFile("/proc/cpuinfo")
	_, model, _ := strings.Cut(string(cpu), "model name\t: ")
	model, _, _ = strings.Cut(model, "\n")
	kernel, _ := os.ReadFile("/proc/sys/kernel/osrelease")
	text := fmt.Sprintf("dbdb %s, %s\n%s, %d cores, Linux %s, %s\n", bytes.TrimSpace(commit), time.Now().UTC().Format(time.DateOnly),
		model, runtime.NumCPU(), bytes.TrimSpace(kernel), runtime.Version())
	if o.against == "" && !o.keyed {
		versions, _ := exec.Command("go", "list", "-m", "go.etcd.io/etcd/server/v3",
			"github.com/hashicorp/raft", "github.com/hashicorp/raft-boltdb/v2", "github.com/lni/dragonboat/v4").Output()
		text += string(versions) + sameGC
	}
	const tmpfs = 0x01021994
	var fs syscall.Statfs_t
	if syscall.Statfs(dir, &fs) == nil && fs.Type == tmpfs {
		text += "The data is in memory, where a sync costs nothing: set TMPDIR to a directory on a disk.\n"
	}
	text += fmt.Sprintf(`Rounds: %d, with new servers for each load. The stores take turns of %v until each was measured for %g s (fleet: %g s).
Unless a row says otherwise, values have %d bytes and clients are on the leader. The fleet, watch and lock rows spread
official clients over all nodes (fleet: %d), with a connection each. The outage rows spread their clients too.
Servers and clients share the machine. A time before a load is the round trip between the nodes, and a turn lasts at least %d of them.
`, o.rounds, shortestTurn, cmp.Or(o.seconds, defaultSeconds), cmp.Or(o.seconds, fleetSeconds), defaultValueBytes, fleetClients, roundTripsPerTurn)
	swingTurn := cmp.Or(o.seconds, swingSeconds)
	return text + fmt.Sprintf("A range of times is a round trip that changes every second. Each store then has one turn of %g s.\n", swingTurn)
}
