package rpc

import (
	"encoding/binary"
	"fmt"

	"dbdb/raft"
)

// How messages look as bytes. Numbers are uvarints, strings are a length and their
// bytes, a bool is 0 or 1, fields follow each other in the order of layout. There
// are no field names and no optional fields: another layout is another version of
// the protocol. The golden files in testdata hold every byte of it.
//
// Each Encode function appends to buf and returns it. Each Decode function reads a
// whole message: bytes that are left over are an error, and so is a message that the
// Validate method of its type rejects. The Data in a message aliases the bytes that it
// was read from, which must not change afterwards. The simulator passes all its messages
// through these functions.

// MaxEntries is the largest number of entries in one AppendEntries. An entry without data
// takes 4 bytes on the wire and 48 in memory; without this bound the largest frame would
// grow twelvefold when it is decoded.
const MaxEntries = 1 << 16

func malformed(format string, args ...any) error {
	return fmt.Errorf("malformed message: "+format, args...)
}

// wire writes a message to out, or reads one.
type wire struct {
	out   []byte
	in    raft.Decoder
	reads bool
	from  raft.NodeID // if set, the only sender that a message may name
}

func encode[M any](buf []byte, m M) []byte {
	w := wire{out: buf}
	w.layout(&m)
	return w.out
}

// decode returns a zero message with every error.
func decode[M any](data []byte) (M, error) {
	var m M
	if err := decodeInto(&m, data, ""); err != nil {
		return *new(M), err
	}
	return m, nil
}

// decodeInto reads a message, which may name only this sender if it is set.
func decodeInto(message any, data []byte, from raft.NodeID) error {
	w := wire{in: raft.Decoder{Data: data}, reads: true, from: from}
	w.layout(message)
	if err := w.in.End(); err != nil {
		return err
	}
	return message.(interface{ Validate() error }).Validate()
}

// layout passes on the fields of a message in their order.
func (w *wire) layout(message any) {
	switch m := message.(type) {
	case *hello:
		w.fields(&m.cluster, &m.from, &m.to, (*uint64)(&m.kind), &m.leads, &m.addr)
	case *welcome:
		refused := m.reason != ""
		w.fields(&refused, &m.cluster, &m.self, &m.reason)
		if refused != (m.reason != "") {
			w.in.Fail(malformed("handshake response"))
		}
	case *raft.RequestVoteArgs:
		w.fields(&m.Term, &m.CandidateID, &m.LastLogIndex, &m.LastLogTerm, &m.PreVote, &m.LeadershipTransfer)
	case *raft.RequestVoteReply:
		w.fields(&m.Term, &m.VoteGranted, &m.RemovedAt, &m.CommitTerm)
	case *raft.AppendEntriesArgs:
		w.fields(&m.Term, &m.LeaderID, &m.PrevLogIndex, &m.PrevLogTerm, &m.LeaderCommit, &m.ReadRound, &m.Session, &m.Entries)
	case *raft.AppendEntriesReply:
		w.fields(&m.Term, &m.Success, &m.ConflictIndex, &m.ConflictTerm)
	case *raft.InstallSnapshotArgs:
		w.fields(&m.Term, &m.LeaderID, &m.LastIncludedIndex, &m.LastIncludedTerm, &m.Offset, &m.Done, &m.Size, &m.Session, &m.Data)
	case *raft.InstallSnapshotReply:
		w.fields(&m.Term, &m.Offset, &m.Installed)
	case *raft.TimeoutNowArgs:
		w.fields(&m.Term, &m.LeaderID)
	case *raft.TimeoutNowReply:
		w.fields(&m.Term)
	case *raft.ReadIndexArgs:
		w.fields(&m.From)
	case *raft.ReadIndexReply:
		w.fields(&m.Success, &m.Index)
	}
}

func (w *wire) fields(fields ...any) {
	if w.reads {
		read(&w.in, w.from, fields)
	} else {
		w.out = write(w.out, fields)
	}
}

func write(out []byte, fields []any) []byte {
	for _, field := range fields {
		switch f := field.(type) {
		case *raft.Term:
			out = binary.AppendUvarint(out, uint64(*f))
		case *raft.Index:
			out = binary.AppendUvarint(out, uint64(*f))
		case *uint64:
			out = binary.AppendUvarint(out, *f)
		case *bool:
			b := byte(0)
			if *f {
				b = 1
			}
			out = append(out, b)
		case *raft.NodeID:
			out = appendString(out, *f)
		case *string:
			out = appendString(out, *f)
		case *[]byte:
			out = appendString(out, *f)
		case *[]raft.Entry:
			out = binary.AppendUvarint(out, uint64(len(*f)))
			for _, e := range *f {
				out = raft.AppendEntry(out, e)
			}
		}
	}
	return out
}

func appendString[S ~string | ~[]byte](out []byte, s S) []byte {
	return append(binary.AppendUvarint(out, uint64(len(s))), s...)
}

func read(in *raft.Decoder, from raft.NodeID, fields []any) {
	for _, field := range fields {
		switch f := field.(type) {
		case *raft.Term:
			*f = raft.Term(in.Uvarint())
		case *raft.Index:
			*f = raft.Index(in.Uvarint())
		case *uint64:
			*f = in.Uvarint()
		case *bool:
			*f = in.Bool()
		case *raft.NodeID:
			id := in.Bytes(raft.MaxNodeIDBytes)
			if from == "" {
				*f = raft.NodeID(id)
			} else if *f = from; string(id) != string(from) {
				in.Fail(malformed("%s sent a message with another server's ID", from))
			}
		case *string:
			*f = string(in.Bytes(maxHelloBytes))
		case *[]byte:
			*f = in.Bytes(raft.MaxChunkBytes)
		case *[]raft.Entry:
			*f = decodeEntries(in)
		}
	}
}

// decodeEntries reads a count and that many entries. It checks the count before it allocates: the
// bytes that follow must be able to hold so many.
func decodeEntries(d *raft.Decoder) []raft.Entry {
	const smallest = 4 // bytes of an entry: index, term, kind, length 0
	count := d.Uvarint()
	if count > MaxEntries || count > uint64(len(d.Data)/smallest) {
		d.Fail(malformed("%d entries in %d bytes", count, len(d.Data)))
	}
	if d.Err != nil || count == 0 {
		return nil
	}
	entries := make([]raft.Entry, 0, count)
	for range count {
		entries = append(entries, d.Entry())
	}
	return entries
}

// appendBytes and sameBytes are for a ClientRequest and its reply, which only package cluster
// understands.
func appendBytes(buf, b []byte) []byte { return append(buf, b...) }

func sameBytes(data []byte) ([]byte, error) { return data, nil }

// EncodeRequestVoteArgs appends m to buf.
func EncodeRequestVoteArgs(buf []byte, m raft.RequestVoteArgs) []byte { return encode(buf, m) }

// DecodeRequestVoteArgs reads what EncodeRequestVoteArgs wrote.
func DecodeRequestVoteArgs(data []byte) (raft.RequestVoteArgs, error) {
	return decode[raft.RequestVoteArgs](data)
}

// EncodeRequestVoteReply appends m to buf.
func EncodeRequestVoteReply(buf []byte, m raft.RequestVoteReply) []byte { return encode(buf, m) }

// DecodeRequestVoteReply reads what EncodeRequestVoteReply wrote.
func DecodeRequestVoteReply(data []byte) (raft.RequestVoteReply, error) {
	return decode[raft.RequestVoteReply](data)
}

// EncodeAppendEntriesArgs appends m to buf.
func EncodeAppendEntriesArgs(buf []byte, m raft.AppendEntriesArgs) []byte { return encode(buf, m) }

// DecodeAppendEntriesArgs reads what EncodeAppendEntriesArgs wrote. The entries keep
// data, which must not change afterwards.
func DecodeAppendEntriesArgs(data []byte) (raft.AppendEntriesArgs, error) {
	return decode[raft.AppendEntriesArgs](data)
}

// EncodeAppendEntriesReply appends m to buf.
func EncodeAppendEntriesReply(buf []byte, m raft.AppendEntriesReply) []byte { return encode(buf, m) }

// DecodeAppendEntriesReply reads what EncodeAppendEntriesReply wrote.
func DecodeAppendEntriesReply(data []byte) (raft.AppendEntriesReply, error) {
	return decode[raft.AppendEntriesReply](data)
}

// EncodeInstallSnapshotArgs appends m to buf.
func EncodeInstallSnapshotArgs(buf []byte, m raft.InstallSnapshotArgs) []byte { return encode(buf, m) }

// DecodeInstallSnapshotArgs reads what EncodeInstallSnapshotArgs wrote. Its Data is in data, which must not change afterwards.
func DecodeInstallSnapshotArgs(data []byte) (raft.InstallSnapshotArgs, error) {
	return decode[raft.InstallSnapshotArgs](data)
}

// EncodeInstallSnapshotReply appends m to buf.
func EncodeInstallSnapshotReply(buf []byte, m raft.InstallSnapshotReply) []byte {
	return encode(buf, m)
}

// DecodeInstallSnapshotReply reads what EncodeInstallSnapshotReply wrote.
func DecodeInstallSnapshotReply(data []byte) (raft.InstallSnapshotReply, error) {
	return decode[raft.InstallSnapshotReply](data)
}

// EncodeTimeoutNowArgs appends m to buf.
func EncodeTimeoutNowArgs(buf []byte, m raft.TimeoutNowArgs) []byte { return encode(buf, m) }

// DecodeTimeoutNowArgs reads what EncodeTimeoutNowArgs wrote.
func DecodeTimeoutNowArgs(data []byte) (raft.TimeoutNowArgs, error) {
	return decode[raft.TimeoutNowArgs](data)
}

// EncodeTimeoutNowReply appends m to buf.
func EncodeTimeoutNowReply(buf []byte, m raft.TimeoutNowReply) []byte { return encode(buf, m) }

// DecodeTimeoutNowReply reads what EncodeTimeoutNowReply wrote.
func DecodeTimeoutNowReply(data []byte) (raft.TimeoutNowReply, error) {
	return decode[raft.TimeoutNowReply](data)
}

// EncodeReadIndexArgs appends m to buf.
func EncodeReadIndexArgs(buf []byte, m raft.ReadIndexArgs) []byte { return encode(buf, m) }

// DecodeReadIndexArgs reads what EncodeReadIndexArgs wrote.
func DecodeReadIndexArgs(data []byte) (raft.ReadIndexArgs, error) {
	return decode[raft.ReadIndexArgs](data)
}

// EncodeReadIndexReply appends m to buf.
func EncodeReadIndexReply(buf []byte, m raft.ReadIndexReply) []byte { return encode(buf, m) }

// DecodeReadIndexReply reads what EncodeReadIndexReply wrote.
func DecodeReadIndexReply(data []byte) (raft.ReadIndexReply, error) {
	return decode[raft.ReadIndexReply](data)
}
