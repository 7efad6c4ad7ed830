package client

import (
	"context"
	"fmt"
	"io"
	"runtime"
	"strings"

	"dbdb/kvstore/cluster"
	"dbdb/raft"
)

// help explains the command that its words name, or lists all of them after the flags of a node.
func help(ctx context.Context, c *client) error {
	if len(c.words) > 0 {
		return c.program.Run(ctx, append(c.words, "--help"), nil, c.Streams)
	}
	var b strings.Builder
	b.WriteString(c.program.Usage + "\n       dbdb <command> [--http <address>]\n\nA node:\n")
	for _, spec := range c.program.Node {
		b.WriteString(spec.Line(25))
	}
	b.WriteString("\nCommands, each with --help:\n")
	for _, known := range c.program.commands() {
		fmt.Fprintf(&b, "  %-25s %s\n", strings.TrimSpace(known.Name+" "+known.words), known.Help)
	}
	b.WriteString("\nEach flag is also an environment variable: --raft-port is DBDB_RAFT_PORT. The flag wins.\n")
	_, err := io.WriteString(c.Out, b.String())
	return err
}

// printVersion names this build, and the versions of the clusters that it can work in.
func printVersion(_ context.Context, c *client) error {
	_, err := fmt.Fprintf(c.Out, "dbdb %s %s\nIt works in clusters of version %d to %d.\n", cluster.Release(), runtime.Version(), raft.OldestVersion, raft.NewestVersion)
	return err
}

// What the commands' --help says after their flags.
const (
	getHelp = `On a terminal, a newline follows a value that has none. -o json prints the line that list has,
and the value as GET /get has it: {"key":"x","value":"23","index":17,"data":"23"}.
A "ttl" there is the one that the key was set with, not the time that is left.

  dbdb get x
  dbdb get photo > copy.jpg
`
	setHelp = `  dbdb set x 23
  dbdb set photo < photo.jpg
  dbdb set -- x -1

A TTL is a minimum: it can run up to half as long again, and it restarts with each new leader. Keep it
well below the interval of a recurring job: with --ttl 23h, a daily job would skip every other run.

For a job that runs once a night, put this into the crontab of several machines. The first one runs it,
and the others exit with 5:

  dbdb set --if 0 --ttl 1h nightly "$(hostname)" && ./backup.sh
`
	lockHelp = `It waits until the key does not exist, sets it, and runs the command. When the command ends, the next
one begins: so a job of several machines runs once for each. One that must run only once: dbdb help set.

  dbdb lock reindex ./reindex.sh --all
  dbdb lock reindex sh -c './reindex.sh | sort > report'
  dbdb lock --value 10.0.0.7 worker/7 ./server

If the lock cannot be renewed, or dbdb lock is killed, the command and its descendants end before the next
holder starts. A frozen machine or another user's process can escape this: use $DBDB_LOCK_INDEX, which is
larger for each later holder, as a fencing token. dbdb get reindex prints the holder, and dbdb del reindex
frees the lock: only do that if the holder is dead.

Exit codes: that of the command, or 2 wrong command line, 130 interrupted while it waited, 201 another one
has the lock (--try, --wait), 202 the lock was lost and the command ended, 203 no lock: the nodes do not
answer, or refuse.
`
	delHelp = `  dbdb del x
  dbdb del --prefix user/
`
	listHelp = `  dbdb list
  dbdb list user/
  dbdb list --keys user/
  dbdb list user/ -o text | head
`
	watchHelp = `If its node stops, the watch goes on at the next one. In lines of JSON, "deleted" and "reset"
mean: forget this key, and forget all; the one with "since" means that nothing more is pending.

  dbdb watch user/
`
	exportHelp = `The backup is a consistent snapshot, without the keys that have a TTL. Its last line is a marker with
the key count: a backup without it is incomplete.

  dbdb export --to all.jsonl
  dbdb export --stale --to survivor.jsonl
`
	importHelp = `Import adds and overwrites keys, deletes none without --exact, and is safe to repeat. If the end of a
backup is missing, it stores the rest and exits with 1. It reads JSON objects such as
{"key":"app/port","value":"5432"}, also indented or in an array, and skips those with a TTL. For the
output of consul kv export or etcdctl get -w json, it prints the command that converts it.

  dbdb import all.jsonl
  dbdb import --exact < all.jsonl
`
	statusHelp = `LOG is the last index in a node's log, and DISK how long its last fsyncs took. The line of a node:
━ it leads   ─ it follows   ╌ it asks for votes or catches up   × it is down

Exit code 1 also means that the node reports that the cluster is unhealthy.
`
	membersHelp = `To remove one: dbdb members remove node3. Keep it until it is no longer listed: one that is
"leaving" still counts.
`
	completionHelp = `For bash, in ~/.bashrc:                    source <(dbdb completion bash)
For zsh, in ~/.zshrc, after compinit:      source <(dbdb completion zsh)
For fish, in ~/.config/fish/config.fish:   dbdb completion fish | source
`
)
