package raft

import "encoding/binary"

// AppendEntry appends an entry as the write-ahead log and the network encode it: index, term,
// kind, length, data. Numbers are uvarints.
func AppendEntry(buf []byte, e Entry) []byte {
	buf = binary.AppendUvarint(buf, uint64(e.Index))
	buf = binary.AppendUvarint(buf, uint64(e.Term))
	buf = append(buf, byte(e.Kind))
	buf = binary.AppendUvarint(buf, uint64(len(e.Data)))
	return append(buf, e.Data...)
}

// DecodeEntry reads what AppendEntry appended, and returns the bytes after it. The entry's Data
// aliases data.
func DecodeEntry(data []byte) (e Entry, rest []byte, err error) {
	d := Decoder{Data: data}
	e = d.Entry()
	d.Fail(e.validate())
	return e, d.Data, d.Err
}

// Decoder reads fields from the front of Data. After its first error it reads only zero values,
// so a caller checks the error once, at the end.
type Decoder struct {
	Data []byte
	Err  error
}

// Fail notes an error, if err is one and the first.
func (d *Decoder) Fail(err error) {
	if err != nil && d.Err == nil {
		d.Data, d.Err = nil, err
	}
}

// End returns the first error. Bytes that are left over are one.
func (d *Decoder) End() error {
	if len(d.Data) > 0 {
		d.Fail(malformed("%d trailing bytes", len(d.Data)))
	}
	return d.Err
}

// Uvarint reads a number.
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
func (d *Decoder) Bool() bool { return d.upTo(1) == 1 }

func (d *Decoder) upTo(limit byte) byte {
	if len(d.Data) == 0 || d.Data[0] > limit {
		d.Fail(malformed("byte is missing or greater than %d", limit))
		return 0
	}
	b := d.Data[0]
	d.Data = d.Data[1:]
	return b
}

// Bytes reads a length, which must not exceed limit, and that many bytes, without a copy. It
// returns nil for length 0.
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

// Entry reads what AppendEntry appended, without a copy of its Data. The caller must check whether
// a correct server could have such an entry.
func (d *Decoder) Entry() Entry {
	return Entry{
		Index: Index(d.Uvarint()),
		Term:  Term(d.Uvarint()),
		Kind:  EntryKind(d.upTo(byte(EntryConfiguration))),
		Data:  d.Bytes(len(d.Data)),
	}
}
