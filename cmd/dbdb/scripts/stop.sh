#!/usr/bin/env bash
# Stops this folder's nodes, whether run.sh or the user started them, and waits until they have exited.
set -euo pipefail
# shellcheck source=cmd/dbdb/scripts/owner.sh
source "$(dirname "$0")/owner.sh"

# field prints a property of a process. Small containers have no ps, and macOS has no /proc.
# Usage: field NAME_IN_PROC NAME_IN_PS PID
field() {
	if [ -d /proc/self ]; then
		sed -n "s/^$1:[[:space:]]*//p" "/proc/$3/status" 2>/dev/null
	else
		ps -o "$2=" -p "$3" | tr -d ' '
	fi
}

# is_running is false for a zombie (state Z), which has exited, and only waits for its parent.
is_running() { [[ $(field State stat "$1") == [^Z]* ]]; }

run=$(owner_of data/run.pid)
nodes=$(for lock in data/*/LOCK data/learn/*/LOCK; do owner_of "$lock"; done)
[ "$run$nodes" ] || echo "nothing to stop"
for pid in $run $nodes; do
	# run.sh signals its own children, and a second signal would skip their graceful shutdown.
	if [[ -z $run || $(field PPid ppid "$pid") != "$run" ]]; then
		kill "$pid" 2>/dev/null || true # It may have just exited. The loop below reports one that stays.
		kill -CONT "$pid" 2>/dev/null || true # A frozen node must run to handle the signal.
	fi
done

# remaining prints the processes that still run.
remaining() {
	for pid in $nodes $run; do
		if is_running "$pid"; then printf ' %s' "$pid"; fi
	done
}

while pids=$(remaining) && [ "$pids" ]; do
	((SECONDS < 60)) || { echo "these processes do not stop; end them with: kill -9$pids" >&2; exit 1; }
	sleep 0.1
done
