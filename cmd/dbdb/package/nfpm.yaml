# The Debian package; make package sets the variables.
name: dbdb
version: ${VERSION}
version_schema: none
arch: ${ARCH}
section: database
maintainer: The dbdb authors <dbdb@localhost>
description: |
  Replicated key-value store on Raft
  A linearizable store that stays available while a majority of nodes is up.
license: MIT
depends: [passwd]
recommends: [systemd]
contents:
  - {src: "${ROOT}", dst: /usr, type: tree, expand: true}
  - {src: cmd/dbdb/package/dbdb.service, dst: /usr/lib/systemd/system/dbdb.service}
  - {src: cmd/dbdb/package/dbdb.conf, dst: /etc/dbdb/dbdb.conf, type: config|noreplace}
scripts:
  postinstall: cmd/dbdb/package/postinstall
  preremove: cmd/dbdb/package/preremove
