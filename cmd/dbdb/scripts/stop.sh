#!/usr/bin/env bash
# Stops the nodes of run.sh, and any that were restarted by hand, and waits until they have exited.
set -euo pipefail

# is_ours checks the command, because a process ID in a file may have been reused.
is_ours() { [[ $(ps -o args= -p "$1") =~ bin/dbdb|(^|/)dbdb\ - ]]; }

run=$(cat data/run.pid 2>/dev/null || true)
nodes=$(cat data/*/LOCK data/learn/*/LOCK 2>/dev/null || true)
stopped=
for pid in $run $nodes; do
	# run.sh signals its own children, and a second signal would skip their graceful shutdown.
	if is_ours "$pid" && [[ $(ps -o ppid= -p "$pid" | tr -d ' ') != "$run" ]]; then
		kill "$pid" 2>/dev/null || true # It may have just exited. The loop below reports one that stays.
		stopped=1
	fi
done
[ "$stopped" ] || echo "nothing to stop"
for pid in $nodes $run; do
	while is_ours "$pid"; do
		((SECONDS < 60)) || { echo "process $pid does not stop; end it with: kill -9 $pid" >&2; exit 1; }
		sleep 0.1
	done
done
