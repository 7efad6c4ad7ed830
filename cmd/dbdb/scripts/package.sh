#!/usr/bin/env bash
# Builds archives and Debian packages in bin/package. Usage: package.sh VERSION BUILDVCS_FLAG OS/ARCH...
set -euo pipefail
export VERSION=${1:?there is no git history to name the release: set VERSION}
stamp=$2
shift 2

rm -rf bin/package
mkdir -p bin/package
trees=$(mktemp -d)
trap 'rm -rf "$trees"' EXIT
owner=(--uid 0 --gid 0)
[[ $(tar --version) != *GNU* ]] || owner=(--owner=0 --group=0)
for target; do
	os=${target%/*}
	export ARCH=${target#*/} ROOT=$trees/$target # for nfpm.yaml
	CGO_ENABLED=0 GOOS=$os GOARCH=$ARCH go build "$stamp" -trimpath -o "$ROOT.bin" ./cmd/dbdb
	bash cmd/dbdb/scripts/install.sh "$ROOT.bin" "$ROOT"
	tar -C "$ROOT" "${owner[@]}" -czf "bin/package/dbdb-$VERSION-$os-$ARCH.tar.gz" .
	if [ "$os" != darwin ]; then
		go run github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0 package -f cmd/dbdb/package/nfpm.yaml -p deb -t bin/package >/dev/null
	fi
done
ls bin/package
