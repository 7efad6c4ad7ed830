# The Debian package; make package sets the variables.
name: dbdb
# Packages without an epoch had versions such as 0.20260101120000, which sort above 0.1.0.
epoch: 1
version: ${DEB_VERSION}
version_schema: none
arch: ${ARCH}
section: database
priority: optional
maintainer: ${MAINTAINER}
description: |
  Replicated key-value store on Raft
  A linearizable store that stays available while a majority of nodes is up.
license: MIT
depends: [passwd]
recommends: [systemd]
umask: 0o022
contents:
  - {src: "${ROOT}", dst: /usr, type: tree, expand: true}
  - {src: cmd/dbdb/package/dbdb.service, dst: /usr/lib/systemd/system/dbdb.service}
  - {src: cmd/dbdb/package/dbdb.conf, dst: /usr/share/dbdb/dbdb.conf} # see postinstall
  - {src: cmd/dbdb/package/lintian-overrides, dst: /usr/share/lintian/overrides/dbdb}
  - {dst: /etc/dbdb, type: dir}
scripts:
  postinstall: cmd/dbdb/package/postinstall
  preremove: cmd/dbdb/package/preremove
  postremove: cmd/dbdb/package/postremove
