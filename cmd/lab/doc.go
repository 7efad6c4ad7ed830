// Package lab tests a Raft in virtual time. Each part of the lab begins with short steps. Random runs follow: in each
// one, a seed decides which faults a cluster suffers, and the cluster must then recover.
//
// The lab sees only messages, saved states, applied entries and clients' results. It has its own types and
// limits, so no edit of the Raft can change what is checked. It imports only the standard library, because each
// student gets a copy.
//
// The code uses these words:
//
//   - A node is a machine. A process is one run of a server on a node, up to a crash.
//   - The world is the cluster of one step or one seed, with all that the lab knows about it.
//   - A story is the script of a step.
//   - The weather is a seed's rates of faults, such as the share of lost messages. The world is calm once they end.
//   - A new leader or member is harassed if the lab cuts it off at the worst moment.
//   - A staged fault is a sequence of faults that chance would seldom find.
//   - An invented request is one that a correct leader could have sent, although the tested leader has not.
//   - A vote has settled once its server can no longer be between two saves.
//   - A gap is the first missing fact that explains why a cluster makes no progress.
//
// These files run the steps and the seeds:
//
//   - run.go, seeds.go: the flags, the parts and the grade.
//   - worker.go: the child processes, in which a panic or a hang ends only one run.
//   - watchdog.go: one run, and the limits on its real time and its memory.
//
// These files explain a failure:
//
//   - report.go, picture.go, stacks.go: what a failure shows.
//   - gaps.go, crashes.go, source.go: the causes of a stall or a crash, and mistakes in the source.
//   - shorter.go: the search for a shorter failure.
//
// These files simulate a cluster:
//
//   - world.go: the clock, the random choices and the nodes.
//   - cluster.go: what a step can do.
//   - types.go: logs and messages, as the lab sees them.
//   - process.go, files.go, network.go, clients.go, mutex.go: what surrounds a server.
//   - faults.go, staged.go, pauses.go, invented.go: what goes wrong.
//
// These files have the rules:
//
//   - messages.go: terms, and what a reply promises.
//   - votes.go, elections.go, timers.go: how a leader is elected.
//   - logs.go: saved states.
//   - commits.go, applied.go: what is committed, and what the state machine may get.
//   - progress.go: what must happen after the faults.
//
// This package is dbdb's own, and promises nothing to other programs.
package lab
