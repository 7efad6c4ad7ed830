package wal

import (
	"encoding/binary"

	"dbdb/raft"
)

// This file defines the format of a record.
//
// After its kind, a frame's payload holds the number of records and then the records. A record has
// these fields, in which all numbers are uvarints:
//
//	currentTerm
//	votedFor        its length, then its bytes
//	truncateFrom    0 if the Save truncates nothing
//	snapshot index  0 if the Save has no snapshot; the next two fields are then omitted
//	snapshot term
//	discardsLog     one byte, 0 or 1
//	entries         their number, then each entry as raft.AppendEntry encodes it

// record is a Save as the WAL stores it.
type record struct {
	raft.Save
	// discardsLog is set if the log did not hold the snapshot's last entry, so that the snapshot
	// replaced the whole log (Figure 13, rules 6 and 7). The flag is stored because recovery cannot
	// always work it out: the segment with that entry may have been removed.
	discardsLog bool
}

// appendRecord appends the encoding of r to b.
func appendRecord(b []byte, r record) []byte {
	b = binary.AppendUvarint(b, uint64(r.Term))
	b = binary.AppendUvarint(b, uint64(len(r.VotedFor)))
	b = append(b, r.VotedFor...)
	b = binary.AppendUvarint(b, uint64(r.TruncateFrom))
	b = binary.AppendUvarint(b, uint64(r.Snapshot.Index))
	if r.Snapshot.Index != 0 {
		b = binary.AppendUvarint(b, uint64(r.Snapshot.Term))
		flag := byte(0)
		if r.discardsLog {
			flag = 1
		}
		b = append(b, flag)
	}
	b = binary.AppendUvarint(b, uint64(len(r.Entries)))
	for _, e := range r.Entries {
		b = raft.AppendEntry(b, e)
	}
	return b
}

// recordReader decodes records. It reuses memory between them, because recovery may have to decode
// millions of records.
type recordReader struct {
	raft.Decoder
	vote    raft.NodeID  // the previous record's votedFor, reused until the vote changes
	entries []raft.Entry // the buffer for one record's entries
}

// each calls visit for every record in data, which is a frame's payload without its kind. A
// record's Entries slice is valid only until visit returns, and each entry's Data points into data.
func (r *recordReader) each(data []byte, visit func(record) error) error {
	r.Decoder = raft.Decoder{Data: data}
	for n := r.Uvarint(); n > 0 && r.Err == nil; n-- {
		rec := r.next()
		if r.Err == nil {
			r.Fail(visit(rec))
		}
	}
	return r.End()
}

// next decodes one record. The record is valid only if r.Err is nil afterwards.
func (r *recordReader) next() (rec record) {
	rec.Term = raft.Term(r.Uvarint())
	vote := r.Bytes(raft.MaxNodeIDBytes)
	if string(vote) != string(r.vote) {
		r.vote = raft.NodeID(vote)
	}
	rec.VotedFor = r.vote
	rec.TruncateFrom = raft.Index(r.Uvarint())
	rec.Snapshot.Index = raft.Index(r.Uvarint())
	if rec.Snapshot.Index != 0 {
		rec.Snapshot.Term = raft.Term(r.Uvarint())
		rec.discardsLog = r.Bool()
	}
	r.entries = r.entries[:0]
	for n := r.Uvarint(); n > 0 && r.Err == nil; n-- {
		r.entries = append(r.entries, r.Entry())
	}
	rec.Entries = r.entries
	return rec
}
