#!/usr/bin/env bash
# Rewrites the derived files, for make generate.
set -eux

go test ./cmd/learn -run Reference -rewrite
go test ./tests/timeline -run Tour -rewrite
go test ./tests/benchreport -run Page -rewrite
# The links come last, because the other commands may move lines.
go test ./tests/tidy -run 'Notices|LinksToCode' -rewrite
