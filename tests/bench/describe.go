package main

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"time"
)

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
		text += string(versions) + "The hashicorp and dragonboat stores have dbdb's GC settings.\n"
	}
	const tmpfs = 0x01021994
	var fs syscall.Statfs_t
	if syscall.Statfs(dir, &fs) == nil && fs.Type == tmpfs {
		text += "The data is in memory, where a sync costs nothing: set TMPDIR to a directory on a disk.\n"
	}
	text += fmt.Sprintf(`Rounds: %d, with new servers for each load. The stores take turns of %v until each was measured for %g s (fleet: %g s).
Unless a row says otherwise, values have %d bytes and clients are on the leader. Values are JSON documents.
The fleet, watch and lock rows spread official clients over all nodes (fleet: %d), with a connection each, unless they share one client.
The outage rows spread their clients too. Servers and clients share the machine.
A time before a load is the round trip between the nodes, and a turn lasts at least %d of them.
`, o.rounds, shortestTurn, cmp.Or(o.seconds, defaultSeconds), cmp.Or(o.seconds, o.secondsOfFleet()), defaultValueBytes, fleetClients, roundTripsPerTurn)
	swingTurn := cmp.Or(o.seconds, swingSeconds)
	text += fmt.Sprintf("A range of times is a round trip that changes every second. Each store then has one turn of %g s.\n", swingTurn)
	return text + fmt.Sprintf("Equal timeouts are election timeouts from %v, with etcd's heartbeat at %v. Those rows have one round.\n", equalTimeout, etcdHeartbeat)
}
