#!/usr/bin/env bash
# Builds archives and Debian packages in bin/package. Usage: package.sh VERSION BUILDVCS_FLAG OS/ARCH...
set -euo pipefail
version=$1
stamp=$2
shift 2
umask 022

# For nfpm.yaml, like ARCH and ROOT below.
DEB_VERSION=$(bash cmd/dbdb/scripts/debversion.sh "$version")
export DEB_VERSION MAINTAINER=${MAINTAINER:-The dbdb authors <dbdb@example.org>}

# archive packs only files: an entry for a directory would reset the mode of /usr/bin, or replace a symlink.
archive() {
	local owner=(--uid 0 --gid 0 --no-xattrs)
	[[ $(tar --version) != *GNU* ]] || owner=(--owner=0 --group=0)
	(cd "$ROOT" && find . -type f | sort | COPYFILE_DISABLE=1 tar "${owner[@]}" -czf - -T -)
}

# debianize adapts the tree to Debian's layout, and adds the files that its policy requires.
debianize() {
	local doc=$ROOT/share/doc/dbdb
	mv "$ROOT/share/zsh/site-functions" "$ROOT/share/zsh/vendor-completions"
	cp "$doc/NOTICES.txt" "$doc/copyright"
	gzip -9n >"$doc/changelog.gz" <<-END
		dbdb (1:$DEB_VERSION) unstable; urgency=medium

		  * Release $version. cmd/dbdb/docs/releases.md lists the upgrade steps.

		 -- $MAINTAINER  $(LC_ALL=C date -u '+%a, %d %b %Y %T +0000')
	END
}

rm -rf bin/package
mkdir -p bin/package
trees=$(mktemp -d)
trap 'rm -rf "$trees"' EXIT
for target; do
	os=${target%/*}
	export ARCH=${target#*/} ROOT=$trees/$target
	# ARMv6 code runs on every Raspberry Pi. Other architectures ignore GOARM.
	CGO_ENABLED=0 GOOS=$os GOARCH=$ARCH GOARM=6 go build "$stamp" -trimpath -ldflags=-s -o "$ROOT.bin" ./cmd/dbdb
	bash cmd/dbdb/scripts/install.sh "$ROOT.bin" "$ROOT"
	archive >"bin/package/dbdb-$version-$os-$ARCH.tar.gz"
	if [ "$os" != darwin ]; then
		[ "$ARCH" != arm ] || ARCH=arm6 # nfpm's name for Debian's armhf
		debianize
		go run github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.49.1 package -f cmd/dbdb/package/nfpm.yaml -p deb -t bin/package >/dev/null
	fi
done
ls bin/package
