#!/usr/bin/env bash
# Runs each fuzz target, and stops at the first finding. Usage: fuzz.sh TIME PACKAGE...
set -euo pipefail
fuzztime=$1
shift

log=$(mktemp) table=$(mktemp)
trap 'rm -f "$log" "$table"' EXIT
row() { printf '%-46s %11s %5s  %s\n' "$@" >>"$table"; }

row target executions new result
result=ok
# go test -list would first build the tests of every package, and most have no fuzz target.
targets=$(
	go list -buildvcs=false -f '{{range .TestGoFiles}}{{printf "%s %s/%s\n" $.ImportPath $.Dir .}}{{end}}{{range .XTestGoFiles}}{{printf "%s %s/%s\n" $.ImportPath $.Dir .}}{{end}}' "$@" |
		while read -r package file; do
			sed -n "s|^func \(Fuzz[A-Za-z0-9_]*\)(.*|$package:\1|p" "$file"
		done
)
count=$(wc -w <<<"${targets:?these packages have no fuzz targets}")
# The targets that run Raft come first, so that an interrupted run has tested more than decoders.
targets=$(awk '{ print (/tests\/sim\/play:/ ? 1 : /raft\/replica:/ ? 2 : 3), $0 }' <<<"$targets" | sort -s -k1,1 | cut -d' ' -f2)

# total prints count times fuzztime, which is a duration such as 1m30s, or a number of inputs such as 100x.
total() {
	sed -E 's/[a-z]+/ & /g' <<<"$fuzztime" | awk -v count="$count" '
		BEGIN { unit["h"] = 3600; unit["m"] = 60; unit["s"] = 1; unit["ms"] = 0.001 }
		$2 == "x" { print count * $1, "inputs"; exit }
		{
			for (k = 1; k < NF; k += 2) seconds += count * $k * unit[$(k + 1)]
			printf "%d min %d s", seconds / 60, seconds % 60
		}'
}
echo "Fuzzing $((count)) target(s) for $fuzztime each: $(total) in all, plus the time to compile."
echo "To fuzz only whole Raft clusters: make fuzz PACKAGES=./tests/sim/play FUZZTIME=5m"

number=0
for target in $targets; do
	package=${target%:*} name=${target#*:}
	number=$((number + 1))
	echo "=== $name of $package ($number of $((count)))"
	# By default, Go spends a minute minimizing each input that only adds coverage.
	if ! go test "$package" -run '^$' -fuzz "^$name\$" -fuzztime "$fuzztime" -fuzzminimizetime 100x 2>&1 | tee "$log"; then
		result=FAILED
	fi
	read -r executions new <<<"$(sed -n 's/.* execs: \([0-9]*\) .* interesting: \([0-9]*\) .*/\1 \2/p' "$log" | tail -n 1)"
	row "$name" "${executions:-0}" "${new:-0}" "$result"
	[ "$result" = ok ] || break
done
echo
cat "$table"
if [ "$result" != ok ]; then
	input=$(grep -o "$name/[^ ]*" "$log" | tail -n 1)
	echo "to repeat it: go test $package -run '^$name\$/^${input#*/}\$'"
	exit 1
fi
