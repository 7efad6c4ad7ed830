// Package recovery is the command dbdb recover. It makes a new cluster of one node after the old cluster has lost its
// majority for good. It works on the files of a stopped node, and the node then starts as usual.
//
//   - recover.go: [Recover], which rewrites a survivor's data directory.
//   - checks.go: whether the old cluster is really lost.
//   - restore.go: [Restore], a recovery whose survivor is a backup.
//   - advice.go and errors.go: what the command tells the operator.
//   - owner.go: keeping the files' owner when root runs the command.
//
// The manual's recovery.md has the operator's steps.
package recovery
