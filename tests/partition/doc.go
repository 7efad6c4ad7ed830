// Package partition tests dbdb's guarantees on whole nodes under combined faults, in the style of Jepsen. Run it with
// make partition. tests/README.md explains how to read a failure, and follows one guarantee as a worked example.
//
// A run starts a cluster. Workloads then use the cluster and check its guarantees, while a nemesis injects faults.
//
// This package is dbdb's own, and promises nothing to other programs.
//
// # Terms
//
//   - A seed is a number that determines a run in virtual time: its world, which is its configuration, and its faults.
//   - A campaign runs many seeds, each in a child process.
//   - A part is a piece of a seed that can be left out: a fault, a workload or a feature of the world. Parts have names
//     such as fault:2, load:locks and world:tls.
//   - To shrink a failing seed is to leave out the parts that its failure does not need.
//   - A variant is a way to run a seed with only some of its parts, and a trial is the result of one run.
//   - A timing is a number that selects one of the orders in which a seed's goroutines can run.
//   - A site is a line of dbdb that uses a mutex, an atomic variable or a channel.
//   - An interrupt is a short sleep that the suite forces on a goroutine at a site, to expose a race.
//   - The seeded runtime is the patched Go runtime of package simruntime, with which a seed repeats exactly.
//   - A finding is the gravest violation of one run. Package dbdb/tests/verdict orders the kinds of finding.
//
// # Checking a refactoring
//
// A seed prints a hash of every byte that the network delivered, and of when it arrived. Save some hashes before your
// change:
//
//	go run ./tests/partition/simruntime bin/partition.test
//	for seed in $(seq 20); do
//		bin/partition.test -test.run 'TestSeed$' -seed $seed | grep ^History
//	done >bin/before.txt
//
// Afterwards, repeat both commands with another file name, and compare the files. Equal hashes are evidence that
// nothing has changed on the paths that these seeds run.
//
// # Packages
//
// Each package imports only packages below it:
//
//	       partition          the flags, the campaign and shrinking
//	       │       │
//	    nemesis    │          the faults
//	    │     │    │
//	latency   │    │          a steady load, and the bound for its requests
//	    │ workload │          the clients of each other guarantee, with its checker
//	    │     │    │
//	      run      │          one run: its clock, its clients and its record
//	     │   │     │
//	cluster model report      the nodes; the judge of reads and writes; the verdicts for a reader
//	     └───┼─────┘
//	      history             operations, violations and verdicts
//
// Packages workload and model also import spec, to which a student adds an operation.
//
// Before the suite, make partition runs the command in the folder core. Package dbdb/tests/verdict joins the findings
// of both.
//
// Package judge uses cluster and history to judge any other store, for make partition BIN=PROGRAM.
//
// # Files
//
// Begin with workload/queue.go, which checks one guarantee from beginning to end. The comments of packages workload
// and nemesis say how to add a guarantee and a fault. Then read the files of this package:
//
//   - seed.go: one whole run in virtual time.
//   - options.go: the values of the flags.
//   - campaign.go: many seeds, and the choice of the seed to show.
//   - totals.go: what those seeds have checked and found.
//   - progress.go: what the user sees in the meantime.
//   - child.go: the process of one seed.
//   - messages.go: what that process tells the campaign while it runs.
//   - crash.go: the result of a process that has crashed.
//   - parts.go: the names of a seed's parts.
//   - trial.go: a seed with only some of its parts, and the result of running it.
//   - explain.go: what a campaign does with the failure that it shows.
//   - shrink.go: the search for a smaller failing run.
//   - interrupts.go: the interrupts.
//   - race.go: the search for the interrupt that a failure needs.
package partition
