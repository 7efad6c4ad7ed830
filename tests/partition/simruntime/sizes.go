package main

import "path/filepath"

// This file lets a seed shrink some of dbdb's own sizes. A seed's store has only a few hundred keys. With the real
// sizes, its tree would hardly ever merge two nodes, and its snapshot would fit into one chunk.
//
// The edits rename each constant, and the added files declare a variable in its place. Shipped code thus needs no
// setting that only a test would use.

// addSizes adds the edited and the new files to texts.
func addSizes(root string, texts map[string]string) error {
	for file, text := range sizeFiles {
		texts[filepath.Join(root, file)] = text
	}
	for _, e := range sizeEdits {
		if err := e.apply(root, texts); err != nil {
			return err
		}
	}
	return nil
}

var sizeEdits = []edit{
	{"kvstore/tree.go", "minItems = ", "usualMinItems = "},
	{"kvstore/tree.go", "maxItems = 2*minItems", "usualMaxItems = 2*usualMinItems"},
	{"kvstore/changes.go", "maxBufferedCommands = ", "usualBufferedCommands = "},
	{"kvstore/expiry.go", "maxInheritedPerTick = ", "usualInheritedPerTick = "},
	{"raft/raft.go", "maxApplyBytes = ", "usualApplyBytes = "},
	{"raft/settings.go", "cmp.Or(c.MaxBatchBytes, ", "cmp.Or(c.MaxBatchBytes, smallBatchLimit, "},
	{"raft/wal/snapshots.go", "raft.MaxChunkBytes, ", "chunkBytes, "},
	{"raft/wal/snapshotfile.go", "snapshotSyncBytes = ", "usualSnapshotSyncBytes = "},
	{"raft/wal/snapshotfile.go", "blockHeaderBytes+maxBlockBytes", "blockHeaderBytes+blockBytes"},
}

var sizeFiles = map[string]string{
	"tests/partition/simsizes.go": `package partition

import (
	"dbdb/kvstore"
	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/tests/partition/cluster"
)

func init() {
	cluster.ShrinkStructures = func(messageBytes int) {
		kvstore.ShrinkStructures()
		raft.ShrinkStructures(messageBytes)
		wal.ShrinkStructures(messageBytes)
	}
}
`,
	"kvstore/simsizes.go": `package kvstore

var minItems, maxItems = usualMinItems, usualMaxItems
var maxBufferedCommands, maxInheritedPerTick = usualBufferedCommands, usualInheritedPerTick

func ShrinkStructures() {
	minItems, maxItems = 2, 5
	maxBufferedCommands, maxInheritedPerTick = 500, 20
}
`,
	"raft/simsizes.go": `package raft

var maxApplyBytes, smallBatchLimit = usualApplyBytes, 0

func ShrinkStructures(messageBytes int) { maxApplyBytes, smallBatchLimit = 256, messageBytes }
`,
	"raft/wal/simsizes.go": `package wal

import "dbdb/raft"

var chunkBytes int64 = raft.MaxChunkBytes
var blockBytes, snapshotSyncBytes = maxBlockBytes, usualSnapshotSyncBytes

func ShrinkStructures(messageBytes int) {
	blockBytes = 256
	chunkBytes, snapshotSyncBytes = raft.MaxChunkBytes, usualSnapshotSyncBytes
	if messageBytes != 0 {
		chunkBytes, snapshotSyncBytes = int64(messageBytes), 32*messageBytes
	}
}
`,
}
