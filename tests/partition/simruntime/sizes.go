package main

import "path/filepath"

// This file lets a seed make some of dbdb's data structures smaller. A seed's store has only a few hundred keys. With the
// real sizes, its tree would hardly ever merge two nodes, and its snapshot would fit into one chunk.
//
// The sizes are constants, so the overlay turns them into variables. dbdb itself thus needs no setting that only a
// test would use.

// addSizes adds the edited and the new files to texts. root is the project's root.
func addSizes(root string, texts sources) error {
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

// sizeEdits make dbdb use the variables of sizeFiles. Most edits rename a constant, so that a variable can take its
// name. The others put a variable into one expression. Each edit lists the file, the old text and the new text.
var sizeEdits = []edit{
	// A node of the store's B-tree has between minItems and maxItems keys.
	{"kvstore/tree.go", "minItems = ", "usualMinItems = "},
	{"kvstore/tree.go", "maxItems = 2*minItems", "usualMaxItems = 2*usualMinItems"},

	// The store buffers its latest changes.
	{"kvstore/changes.go", "maxBufferedCommands = ", "usualBufferedCommands = "},

	// A new leader takes over the TTLs in portions, one portion per tick.
	{"kvstore/expiry.go", "maxInheritedPerTick = ", "usualInheritedPerTick = "},

	// The Go client reuses a position for a while. Few faults would outlast the usual time.
	{"httpapi/client/idempotency.go", "positionLifetime = ", "usualPositionLifetime = "},

	// Raft applies and sends entries in batches. While smallBatchLimit is 0, cmp.Or skips it and takes the default.
	{"raft/raft.go", "maxApplyBytes = ", "usualApplyBytes = "},
	{"raft/settings.go", "cmp.Or(c.MaxBatchBytes, ", "cmp.Or(c.MaxBatchBytes, smallBatchLimit, "},

	// A snapshot is sent in chunks, synced at intervals, and stored in blocks.
	{"raft/wal/snapshots.go", "raft.MaxChunkBytes, ", "chunkBytes, "},
	{"raft/wal/snapshotfile.go", "snapshotSyncBytes = ", "usualSnapshotSyncBytes = "},
	{"raft/wal/snapshotfile.go", "blockHeaderBytes+maxBlockBytes", "blockHeaderBytes+blockBytes"},
}

// sizeFiles are the files that the overlay adds, by path. In each of dbdb's packages, the variables begin with the
// usual sizes, and ShrinkStructures sets the small sizes. The first file hands all these functions to the suite.
//
// messageBytes is the size of a batch of entries and of a snapshot chunk, or 0 for their usual sizes. It depends on
// the delay of the simulated network: see tests/partition/cluster/structures.go.
var sizeFiles = map[string]string{
	"tests/partition/simsizes.go": `package partition

import (
	"dbdb/httpapi/client"
	"dbdb/kvstore"
	"dbdb/raft"
	"dbdb/raft/wal"
	"dbdb/tests/partition/cluster"
)

func init() {
	cluster.ShrinkStructures = func(messageBytes int) {
		client.ShrinkStructures()
		kvstore.ShrinkStructures()
		raft.ShrinkStructures(messageBytes)
		wal.ShrinkStructures(messageBytes)
	}
}
`,
	"httpapi/client/simsizes.go": `package client

var positionLifetime = usualPositionLifetime

func ShrinkStructures() { positionLifetime = usualPositionLifetime / 10 }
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
