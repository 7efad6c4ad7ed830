#!/usr/bin/env bash
# Runs Go's own checkers, for make lint. Usage: lint.sh STATICCHECK_PACKAGE
set -euo pipefail

# The conventions do not apply to vendored code, to files that Go ignores, or to a student's exercises.
unformatted=$(gofmt -l . | sed -E '/(^|\/)(vendor\/|_|exercises\.go$)/d')
if [ -n "$unformatted" ]; then
	echo "Run gofmt -w on: $unformatted"
	exit 1
fi

set -x
go vet ./...
go run "$1" ./...
