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
	go list -f '{{range .TestGoFiles}}{{printf "%s %s/%s\n" $.ImportPath $.Dir .}}{{end}}{{range .XTestGoFiles}}{{printf "%s %s/%s\n" $.ImportPath $.Dir .}}{{end}}' "$@" |
		while read -r package file; do
			sed -n "s|^func \(Fuzz[A-Za-z0-9_]*\)(.*|$package:\1|p" "$file"
		done
)
for target in ${targets:?these packages have no fuzz targets}; do
	package=${target%:*} name=${target#*:}
	echo "=== $name of $package"
	# By default, Go spends a minute minimizing each input that only adds coverage.
	if ! go test "$package" -run '^$' -fuzz "^$name\$" -fuzztime "$fuzztime" -fuzzminimizetime 100x 2>&1 | tee "$log"; then
		# Go 1.26 may report its own deadline as a failure, without a failing input (golang/go#75804).
		if ! grep -qx ' *context deadline exceeded' "$log" || grep -q "$name/" "$log"; then
			result=FAILED
		fi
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
