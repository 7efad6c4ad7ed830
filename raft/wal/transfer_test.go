package wal_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"dbdb/raft"
	"dbdb/raft/wal"
)

// This file tests the transfer of a snapshot file. The leader reads chunks with ReadAt. The follower stores each
// chunk with Receive, and then verifies and completes the file with Received.

func TestSnapshotIsTransferredInChunks(t *testing.T) {
	const fullChunks = 2
	data := dataOfSize(fullChunks*mebibyte + 500)
	leader := mustOpen(t, diskWithSnapshot(t, sampleSnapshot, data), largeSegment)
	_, follower := newDir(t, largeSegment)

	var offset uint64
	chunks := 0
	for {
		chunk, size, err := leader.Snapshots().ReadAt(sampleSnapshot.Index, sampleSnapshot.Term, offset)
		require.NoError(t, err)
		require.LessOrEqual(t, len(chunk), raft.MaxChunkBytes)
		require.NoError(t, follower.Snapshots().Receive(offset, chunk))
		chunks++
		offset += uint64(len(chunk))
		if offset == size {
			break
		}
	}
	var receivedData snapshotData
	received, err := follower.Snapshots().Received(readInto(&receivedData))

	require.NoError(t, err)
	require.Equal(t, fullChunks+1, chunks)
	require.Equal(t, sampleSnapshot, received)
	requireSameBytes(t, data, receivedData)
}

func TestReadAtRejectsAnOffsetBeyondTheFile(t *testing.T) {
	disk := diskWithSnapshot(t, sampleSnapshot, dataFor(sampleSnapshot))
	dir := mustOpen(t, disk, largeSegment)

	_, _, err := dir.Snapshots().ReadAt(sampleSnapshot.Index, sampleSnapshot.Term, 99*mebibyte)

	require.ErrorContains(t, err, "offset")
}

func TestChunksMustBeContiguousOrStartAgainAtZero(t *testing.T) {
	file := encodeSnapshot(t, sampleSnapshot, dataFor(sampleSnapshot))
	_, dir := newDir(t, largeSegment)

	for _, chunk := range []struct {
		name    string
		offset  uint64
		data    []byte
		wantErr bool
	}{
		{name: "first chunk is not at offset 0", offset: 5, data: file[5:9], wantErr: true},
		{name: "a transfer starts", offset: 0, data: []byte("another snapshot")},
		{name: "a new transfer replaces the first", offset: 0, data: file[:100]},
		{name: "chunk overlaps by one byte", offset: 99, data: file[99:200], wantErr: true},
		{name: "chunk skips one byte", offset: 101, data: file[101:200], wantErr: true},
		{name: "chunk is contiguous", offset: 100, data: file[100:]},
	} {
		err := dir.Snapshots().Receive(chunk.offset, chunk.data)

		if chunk.wantErr {
			require.Error(t, err, chunk.name)
		} else {
			require.NoError(t, err, chunk.name)
		}
	}

	// Neither the rejected chunks nor the replaced transfer have affected the file.
	var data snapshotData
	received, err := dir.Snapshots().Received(readInto(&data))
	require.NoError(t, err)
	require.Equal(t, sampleSnapshot, received)
	require.Equal(t, dataFor(sampleSnapshot), data)
}

func TestTransferCanBeCompletedOnlyOnce(t *testing.T) {
	file := encodeSnapshot(t, sampleSnapshot, dataFor(sampleSnapshot))
	_, dir := newDir(t, largeSegment)
	require.NoError(t, dir.Snapshots().Receive(0, file))

	_, firstErr := dir.Snapshots().Received(readAndDiscard)
	_, secondErr := dir.Snapshots().Received(readAndDiscard)

	require.NoError(t, firstErr)
	require.ErrorContains(t, secondErr, "no snapshot was being received")
}

func TestRestartDiscardsTransfersThatWereNotInstalled(t *testing.T) {
	const chunkSize = 100
	file := encodeSnapshot(t, sampleSnapshot, dataFor(sampleSnapshot))
	disk, dir := newDir(t, largeSegment)
	// One transfer is complete, and a second transfer has delivered only its first chunk.
	_, _, err := receiveSnapshot(dir, transfer{file: file, chunkSize: chunkSize})
	require.NoError(t, err)
	require.NoError(t, dir.Snapshots().Receive(0, file[:chunkSize]))

	require.NoError(t, dir.Close())
	dir = mustOpen(t, disk, largeSegment)

	require.Empty(t, snapshotFiles(disk))
	err = dir.Snapshots().Receive(chunkSize, file[chunkSize:])
	require.Error(t, err, "a transfer must not continue after a restart")
}

// A CorruptError means that a server has lost its own data, so bad bytes from a leader must not cause that error.
func TestInvalidFileFromALeaderIsDiscardedWithoutACorruptError(t *testing.T) {
	const futureFormat = 7
	valid := encodeSnapshot(t, sampleSnapshot, dataFor(sampleSnapshot))
	config := sampleSnapshot.Configuration.Encode()
	flippedBit := bytes.Clone(valid)
	insideData := len(valid) - wal.TrailerBytes - 4
	flippedBit[insideData] ^= 1
	unknownFormat := bytes.Clone(valid)
	wal.SetHeaderField(unknownFormat, wal.AtFormat, futureFormat)
	oversizedBlock := make([]byte, 64*kibibyte+1)

	for name, invalid := range map[string][]byte{
		"flipped bit":    flippedBit,
		"truncated":      valid[:len(valid)-1],
		"extended":       append(bytes.Clone(valid), 0),
		"unknown format": unknownFormat,
		"empty":          {},
		"not a snapshot": []byte("no snapshot at all"),

		// These files have correct checksums.
		"index 0":                 wal.RawSnapshot{Meta: raft.Snapshot{Term: 1}, Blocks: [][]byte{config}}.Encode(),
		"no configuration":        wal.RawSnapshot{Meta: sampleSnapshot}.Encode(),
		"malformed configuration": wal.RawSnapshot{Meta: sampleSnapshot, Blocks: [][]byte{{1, 2}}}.Encode(),
		"wrong length in the trailer": wal.RawSnapshot{
			Meta: sampleSnapshot, Blocks: [][]byte{config, []byte("state")}, DataBytes: len("state") - 1,
		}.Encode(),
		"block too large": wal.RawSnapshot{
			Meta: sampleSnapshot, Blocks: [][]byte{config, oversizedBlock}, DataBytes: len(oversizedBlock),
		}.Encode(),
	} {
		t.Run(name, func(t *testing.T) {
			disk, dir := newDir(t, largeSegment)
			require.NoError(t, dir.Snapshots().Receive(0, invalid))

			_, err := dir.Snapshots().Received(readAndDiscard)

			require.ErrorContains(t, err, "cannot be used")
			require.NotErrorAs(t, err, new(*wal.CorruptError))
			require.Empty(t, snapshotFiles(disk))

			_, _, err = receiveSnapshot(dir, transfer{file: valid, chunkSize: 100})
			require.NoError(t, err, "the next transfer must succeed")
		})
	}
}

// If the leader's own file is corrupt, every retry fails. So the error suggests a leadership transfer.
func TestErrorForACorruptTransferNamesTheLeadersFile(t *testing.T) {
	const dataSize = 1000
	file := encodeSnapshot(t, sampleSnapshot, dataOfSize(dataSize))
	insideData := len(file) - dataSize/2
	file[insideData] ^= 1
	_, dir := newDir(t, tinySegment)

	_, _, err := receiveSnapshot(dir, transfer{file: file, chunkSize: 100})

	require.Regexp(t, `leader.* snapshots/ .*corrupt.* transfer`, err)
}
