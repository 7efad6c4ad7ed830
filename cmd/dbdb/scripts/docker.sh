#!/usr/bin/env bash
# Builds the Docker image, even without a registry. Usage: docker.sh IMAGE [GO-BUILD-FLAG...]
set -euo pipefail
image=$1
shift

if docker image inspect golang:1.27 >/dev/null 2>&1 || docker pull -q golang:1.27 2>/dev/null; then
	exec docker build -t "$image" .
fi
echo "golang:1.27 cannot be pulled: the image's final stage is made from a binary built on this machine"
context=$(mktemp -d)
trap 'rm -rf "$context"' EXIT
mkdir -p "$context/data" "$context/cmd/dbdb/package"
install -m 644 cmd/dbdb/package/NOTICES.txt "$context/cmd/dbdb/package"
arch=$(docker version -f '{{.Server.Arch}}')
CGO_ENABLED=0 GOOS=linux GOARCH=$arch go build "$@" -trimpath -o "$context/dbdb" ./cmd/dbdb
chmod 755 "$context/dbdb" "$context/data" # The image runs as another user, whatever the umask is here.
sed -n '/^FROM scratch/,$p' Dockerfile |
	sed -e 's|--from=build ||' -e 's|/src/bin/dbdb|dbdb|' -e 's| /data /data| data /data|' >"$context/Dockerfile"
docker build -t "$image" "$context"
