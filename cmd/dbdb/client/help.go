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
	b.WriteString(c.program.Usage + "\n       dbdb <command> [--http <address>]\n\nNode flags:\n")
	for _, spec := range c.program.Node {
		b.WriteString(spec.Line(25))
	}
	b.WriteString("\nNode flags can also be set in the environment: --raft-port is DBDB_RAFT_PORT. The flag takes precedence.\n\nCommands:\n")
	for _, known := range c.program.commands() {
		fmt.Fprintf(&b, "  %-25s %s\n", strings.TrimSpace(known.Name+" "+known.words), known.Help)
	}
	b.WriteString("\nRun 'dbdb help <command>' for a command's flags and examples.\n")
	_, err := io.WriteString(c.Out, b.String())
	return err
}

// printVersion names this build, and the versions of the clusters that it can work in.
func printVersion(_ context.Context, c *client) error {
	_, err := fmt.Fprintf(c.Out, "dbdb %s %s\nIt works in clusters of version %d to %d.\n", cluster.Release(), runtime.Version(), raft.OldestVersion, raft.MaxVersion())
	return err
}

// What the commands' --help says after their flags.
const (
	getHelp = `On a terminal, a missing trailing newline is added. -o json prints the same fields as list, plus
"data" as in GET /get: {"key":"x","value":"23","index":17,"data":"23"}.
"ttl" is the TTL that the key was set with, not the time remaining.

  dbdb get x
  dbdb get photo > copy.jpg
`
	setHelp = `  dbdb set x 23
  dbdb set photo < photo.jpg
  dbdb set -- x -1

A TTL is a minimum: expiry can be late by half the TTL, and it restarts with each new leader. Keep it
well below the interval of a recurring job: with --ttl 23h, a daily job would skip every other run.

For a job that runs once a night, put this into the crontab of several machines. The first one runs it,
and the others exit with 5:

  dbdb set --if 0 --ttl 1h nightly "$(hostname)" && ./backup.sh
`
	lockHelp = `Waits for the lock, runs the command, and releases the lock when it exits. Every waiting client runs
its command, normally in arrival order. For a job that must run on only one machine, see dbdb help set.

  dbdb lock reindex ./reindex.sh --all
  dbdb lock reindex sh -c './reindex.sh | sort > report'
  dbdb lock --value 10.0.0.7 leader ./server

If the lock cannot be renewed, or dbdb lock is killed, the command and its descendants end before the next
holder starts. A frozen machine or another user's process can escape this: use $DBDB_LOCK_INDEX, which is
larger for each later holder, as a fencing token. dbdb get reindex prints the holder, and dbdb del reindex
frees the lock: only do that if the holder is dead.

Exit codes: the command's own, or 2 usage error, 130 interrupted while waiting, 201 the lock is held
(--try, --wait), 202 the lock was lost and the command terminated, 203 the nodes were unreachable or
rejected the request.
`
	delHelp = `  dbdb del x
  dbdb del --prefix user/
`
	listHelp = `  dbdb list
  dbdb list user/
  dbdb list --keys user/
  dbdb list user/ -o text | head
`
	watchHelp = `If its node fails, the watch resumes on the next one. In JSON output, "deleted" removes one key,
"reset" discards all keys, and a line with "since" is a progress marker: the watch is up to date.

  dbdb watch user/
  dbdb watch --exact user/1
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
	statusHelp = `LOG is the last index in a node's log, and DISK its recent fsync latency. Timeline:
━ leader   ─ follower   ╌ candidate or catching up   × down

Also exits with 1 if the cluster is unhealthy.
`
	membersHelp = `To remove a member: dbdb members remove node3. Keep it running until it is no longer listed: a
"leaving" member still counts toward the quorum.
`
	completionHelp = `For bash, in ~/.bashrc:                    eval "$(dbdb completion bash)"
For zsh, in ~/.zshrc, after compinit:      source <(dbdb completion zsh)
For fish, in ~/.config/fish/config.fish:   dbdb completion fish | source

On macOS, bash reads ~/.bash_profile instead of ~/.bashrc.
`
)
