#!/usr/bin/env bash
# Installs a binary, shell completions, the manual and the licenses. Usage: install.sh BINARY PREFIX
set -euo pipefail
binary=$1 prefix=$2
manual=(LICENSE httpapi/README.md httpapi/client/README.md httpapi/python.md httpapi/openapi.yaml httpapi/internal/webpage/picture.png cmd/dbdb/README.md cmd/dbdb/docs/*.md cmd/dbdb/package/dbdb.* cmd/dbdb/package/kubernetes.yaml)

umask 022
# install -d would reset the mode of directories that exist.
mkdir -p "$prefix"/{bin,share/{bash-completion/completions,zsh/site-functions,fish/vendor_completions.d}}
install -m 755 "$binary" "$prefix/bin/dbdb"
# BINARY may be for another platform.
bin/dbdb completion bash >"$prefix/share/bash-completion/completions/dbdb"
bin/dbdb completion zsh >"$prefix/share/zsh/site-functions/_dbdb"
bin/dbdb completion fish >"$prefix/share/fish/vendor_completions.d/dbdb.fish"
for file in "${manual[@]}"; do
	mkdir -p "$(dirname "$prefix/share/doc/dbdb/$file")"
	install -m 644 "$file" "$prefix/share/doc/dbdb/$file"
done
install -m 644 cmd/dbdb/package/NOTICES.txt "$prefix/share/doc/dbdb"
