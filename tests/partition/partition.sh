#!/usr/bin/env bash
# Builds and runs the suite, for make partition. FROM and EXACT come from the environment, into which
# make puts a user's variables, but not the Makefile's defaults. Without FROM, the core gets fresh seeds.
# Usage: partition.sh attack MINIMUM_TIME [FLAG...]
#        partition.sh judge PROGRAM [FLAG...]
set -e
trap 'exit 130' INT QUIT
wrap=cmd/dbdb/scripts/wrap.sh
suite=bin/partition.test
report=$(pwd -P)/bin/partition.html

build_without_seeded_runtime() { bash $wrap shared-build go test -c -o "$suite" ./tests/partition; }

# check_core checks package raft, and writes its tallies to a file. Usage: check_core FILE
check_core() {
	local flags=("-from=${FROM-$((RANDOM * 32768 + RANDOM + 1))}")
	if [ -n "$(bash $wrap shared-build go run ./cmd/learn -own)" ]; then
		flags+=(-own)
	fi
	bash $wrap verdict bash $wrap shared-build go run ./tests/partition/core "${flags[@]}" "$1"
}

# attack checks the core, and then dbdb's guarantees.
attack() {
	local minimum_time=$1 tallies=
	shift
	# A run that selects a backend, as every replay does, or only strike seeds, skips the checks of the core.
	if [[ $* != *-backend* && $* != *-strikes* ]]; then
		tallies=bin/core.json
		check_core "$tallies"
	fi
	if [ "$EXACT" = 0 ]; then
		build_without_seeded_runtime
	else
		# The seeded runtime recompiles every package with any flags. So its build keeps Go's defaults, as a debugger's does.
		go run -trimpath ./tests/partition/simruntime "$suite"
	fi
	bash $wrap verdict "$suite" -test.run TestGuarantees -for="$minimum_time" -core="$tallies" -report "$report" "$@"
}

# judge checks a user's store.
judge() {
	local program=$1
	shift
	build_without_seeded_runtime
	exec "$suite" -test.run TestProgram -bin "$program" -report "$report" "$@"
}

rm -f "$report"
"$@"
