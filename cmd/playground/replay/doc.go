// Package replay reconstructs a real cluster's elections from its logs. Each election becomes a script
// (see package play) that makes the production core repeat the logged decisions. In the playground,
// the user can step through the script and try other orderings.
//
// Nodes log their decisions but not their messages, and their clocks may differ. So the package
// relies only on the order of each node's own lines, and infers the messages from Raft's rules. For
// example, a vote implies that a request for that vote was delivered.
//
// This package is dbdb's own, and promises nothing to other programs.
//
// # Terms
//
//   - A node belongs to the real cluster. A server is its stand-in in the script, such as n1.
//   - A line is a record in a node's log file or in a status report. It describes either a decision,
//     such as a vote, or the start of the node.
//   - The setup is the first part of a script. It creates the state before the election.
//   - A trial is one run of a candidate script, compared with the lines.
//
// # Reading order
//
//   - lines.go: reading lines from logs and reports.
//   - election.go: splitting the lines into elections.
//   - script.go: the search for a script that reproduces an election.
//   - causes.go: the commands that can cause each type of decision.
//   - trial.go: running a candidate script and comparing it with the lines.
//
// The other files are:
//
//   - setup.go: the commands that create the state before the election.
//   - narration.go: the comments that explain the script to the user.
package replay
