package raft

import "encoding/binary"

// This file has the binary encoding of entries, which the WAL and the network share.

// AppendEntry appends the encoding of e to buf: its index, its term, its kind, the length of its
// data, and the data. The kind is one byte, and the other numbers are uvarints.
func AppendEntry(buf []byte, e Entry) []byte {
	buf = binary.AppendUvarint(buf, uint64(e.Index))
	buf = binary.AppendUvarint(buf, uint64(e.Term))
	buf = append(buf, byte(e.Kind))
	buf = binary.AppendUvarint(buf, uint64(len(e.Data)))
	return append(buf, e.Data...)
}

// DecodeEntry is the inverse of AppendEntry. It also returns the bytes after the entry. The entry's
// Data points into the input, and is not a copy.
func DecodeEntry(data []byte) (e Entry, rest []byte, err error) {
	d := Decoder{Data: data}
	e = d.Entry()
	d.Fail(e.validate())
	return e, d.Data, d.Err
}

// Decoder reads fields from the front of Data. After its first error it returns only zero
// values, so a caller needs to check for an error only once, at the end.
type Decoder struct {
	Data []byte
	Err  error
}

// Fail records the first error. A nil err is ignored.
func (d *Decoder) Fail(err error) {
	if err != nil && d.Err == nil {
		d.Data = nil
		d.Err = err
	}
}

// End returns the first error. It is also an error if any bytes are left unread.
func (d *Decoder) End() error {
	if len(d.Data) > 0 {
		d.Fail(malformed("%d trailing bytes", len(d.Data)))
	}
	return d.Err
}

// Uvarint reads an unsigned variable-length integer.
func (d *Decoder) Uvarint() uint64 {
	v, n := binary.Uvarint(d.Data)
	if n <= 0 {
		d.Fail(malformed("number"))
		return 0
	}
	d.Data = d.Data[n:]
	return v
}

// Bool reads a byte that is 0 or 1.
func (d *Decoder) Bool() bool { return d.byteUpTo(1) == 1 }

func (d *Decoder) byteUpTo(limit byte) byte {
	if len(d.Data) == 0 || d.Data[0] > limit {
		d.Fail(malformed("byte is missing or greater than %d", limit))
		return 0
	}
	b := d.Data[0]
	d.Data = d.Data[1:]
	return b
}

// Bytes reads a length, which must not exceed limit, and then that many bytes. It returns a slice of
// Data, not a copy, or nil if the length is 0.
func (d *Decoder) Bytes(limit int) []byte {
	length := d.Uvarint()
	if length > uint64(min(limit, len(d.Data))) {
		d.Fail(malformed("string of %d bytes", length))
		return nil
	}
	if length == 0 {
		return nil
	}
	b := d.Data[:length:length]
	d.Data = d.Data[length:]
	return b
}

// Entry reads an entry that AppendEntry encoded, without copying its Data. Unlike DecodeEntry, it
// leaves validating the entry to the caller.
func (d *Decoder) Entry() Entry {
	return Entry{
		Index: Index(d.Uvarint()),
		Term:  Term(d.Uvarint()),
		Kind:  EntryKind(d.byteUpTo(byte(EntryConfiguration))),
		Data:  d.Bytes(len(d.Data)),
	}
}
