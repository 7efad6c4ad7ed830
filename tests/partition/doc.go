// Package partition tests dbdb's guarantees on real nodes under combined faults, in the style of Jepsen.
// Run it with make partition. A failure prints the command that replays it. To check a new guarantee, list its
// workload in guarantees.go. To add a fault, list it in commonFaults (faults.go) or virtualFaults (drills.go).
//
// A run starts a cluster on a backend, and then its workloads, while a nemesis injects faults. The main workload
// sends random operations of the whole data API, and a model judges their history after the run. The other workloads
// check their own guarantees. The report shows the operations that contradict each other.
//
// The virtual backend is a simulation of the whole system: servers and clients share one testing/synctest
// bubble, with a network and disks in memory. The processes backend runs the binary on the real kernel.
// A seed selects a world (the run's configuration) and its faults, including storms (random, overlapping faults)
// and drills (scripted faults). A campaign runs many seeds.
//
// Reading order:
//
//  1. guarantees.go, backend.go, run.go, history.go and result.go: what a run does and records.
//  2. httpclient.go and goclient.go: the clients. users.go, draw.go, rawuser.go, gouser.go and watch.go send random
//     operations, operations.go records them, and model.go, reference.go and realtime.go judge them.
//  3. nemesis.go and faults.go: the faults of both backends.
//  4. world.go, speed.go, seed.go, interrupts.go, virtual.go and virtualnode.go: one run in virtual time.
//  5. storm.go, drills.go and mistakes.go: the faults that only the virtual backend has.
//  6. proxy.go, clientdrills.go, errors.go, identity.go and registration.go: the Go client among proxies and
//     other clusters, and through outages.
//  7. partition_test.go, campaign.go, child.go, processes_linux.go and report.go: the flags, many seeds, real
//     processes, and the verdicts.
//  8. shrink.go and steps.go: making a failure small, and drawing the steps that led to it.
//
// The other workloads and checkers are in retries.go, lock.go, queue.go, ttl.go, backup.go, quota.go,
// replicas.go, availability.go and logs.go.
// credentials.go creates a run's tokens and certificates, and chart.go draws a run. The processes backend
// also uses namespaces_linux.go and disk_linux.go, and processes_other.go replaces it outside Linux.
package partition
