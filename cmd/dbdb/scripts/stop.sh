#!/usr/bin/env bash
# Stops the nodes of run.sh, and any that were restarted by hand.
set -euo pipefail

run=$(cat data/run.pid 2>/dev/null || true)
nodes=$(cat data/*/LOCK data/learn/*/LOCK 2>/dev/null || true)
stopped=
for pid in $run $nodes; do
	# run.sh signals its own children, and a second signal would skip their graceful shutdown.
	if ps -o ppid=,args= -p "$pid" | awk -v run="$run" '/bin\/dbdb/ && $1 != run {ok = 1} END {exit !ok}'; then
		kill "$pid"
		stopped=1
	fi
done
[ "$stopped" ] || echo "nothing to stop"
