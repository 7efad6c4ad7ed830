#!/usr/bin/env bash
# Runs a command for the Makefile. Usage: wrap.sh shared-build|verdict|until-ctrl-c COMMAND...
set -euo pipefail
wrapper=$1
shift

case $wrapper in
shared-build)
	# The command gets the flags of make build, because each other set of flags compiles Go's standard library again.
	# The flags are in the environment, since many of our programs call go themselves. The user's GOFLAGS and an
	# exported CGO_ENABLED win, and a race detector or a sanitizer keeps the cgo that it needs.
	GOFLAGS="-trimpath $(go env GOFLAGS)"
	export GOFLAGS
	if ! [[ $GOFLAGS =~ -(race|msan|asan) ]]; then
		export CGO_ENABLED=${CGO_ENABLED:-0}
	fi
	exec "$@"
	;;
verdict)
	# The command judges the code. If it fails, the course names the code that is not dbdb's own.
	trap 'exit 130' INT QUIT # go test exits with 1 after Ctrl-C, which would otherwise pass for a verdict.
	if ! "$@"; then
		bash "$0" shared-build go run ./cmd/learn -changes || true
		exit 1
	fi
	;;
until-ctrl-c)
	# Ctrl-C is the command's usual end, but go run then fails, whatever the program's own exit code is.
	trap 'exit 0' INT
	"$@"
	;;
*)
	echo "wrap.sh has no wrapper $wrapper" >&2
	exit 2
	;;
esac
