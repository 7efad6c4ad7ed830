#!/usr/bin/env bash
# Runs three local nodes until it is interrupted. Usage: run.sh BINARY DATA_DIR
set -euo pipefail
binary=$1 data=$2

mkdir -p "$data"
if [[ $(ps -o args= -p "$(cat data/run.pid 2>/dev/null)" 2>/dev/null) == *bin/dbdb* ]]; then
	echo "make run is running already; make stop ends it"
	exit 1
fi
echo $$ >data/run.pid
[ "$data" = data ] || echo "This database runs on your Raft. Its data is in $data."

set -m # separate process groups: Ctrl-C must reach each node only once, through the trap
trap 'trap "" INT TERM; kill $(jobs -p) 2>/dev/null || true; wait; exit 0' INT TERM HUP
trap 'rm -f data/run.pid' EXIT
"$binary" --data-dir "$data/node1" --node-id node1 --raft-port 2221 --http-port 8221 --bootstrap &
pids=($!)
"$binary" --data-dir "$data/node2" --node-id node2 --raft-port 2222 --http-port 8222 --join localhost:8221 &
pids+=($!)
"$binary" --data-dir "$data/node3" --node-id node3 --raft-port 2223 --http-port 8223 --join localhost:8221 &
pids+=($!)
status=1 # unless at least one node stops cleanly
for pid in "${pids[@]}"; do
	if wait "$pid"; then status=0; fi
done
exit "$status"
