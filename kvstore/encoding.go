package kvstore

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"dbdb/raft"
)

// This file converts commands to and from the bytes of a log entry.
//
// An encoded command has this layout:
//
//	format   1 byte
//	session  8 bytes
//	slot     2 bytes
//	seq      8 bytes
//	only in format 4:
//	  request ID    16 bytes
//	  window        4 bytes: Idempotency.Window
//	  position      8 bytes: Idempotency.Position plus 1, or 0 if the command has no position
//	the operations, sorted by key:
//	  op            1 byte, which may include conditionFlag and ttlFlag
//	  key length    2 bytes
//	  value length  4 bytes
//	  if            8 bytes, only with conditionFlag: the index that the key must have
//	  ttl           4 bytes, only with ttlFlag
//	  key
//	  value
//
// Numbers are big endian. Because they have fixed widths and the operations are sorted, each command
// has exactly one encoding. Encode uses the oldest of the formats 2 to 4 that can express the
// command. Format 1 is only read: see decodeFormat1.

const (
	commandFormat      = 2
	ttlCommandFormat   = 3 // adds TTLs
	keyedCommandFormat = 4 // adds idempotency keys

	commandHeaderBytes   = 1 + 8 + 2 + 8
	idempotencyBytes     = len(RequestID{}) + 4 + 8
	operationHeaderBytes = 1 + 2 + 4
	conditionBytes       = 8
	ttlBytes             = 4

	conditionFlag = 128
	ttlFlag       = 64
)

// TTLVersion is the cluster version that adds TTLs.
const TTLVersion = 8

// Needs returns the cluster version that an encoded command requires, or 0 if any version can apply
// it. The command must not enter the log until all members support that version.
func Needs(cmd []byte) uint64 {
	switch cmd[0] {
	case ttlCommandFormat:
		return TTLVersion
	case keyedCommandFormat:
		return IdempotencyVersion
	}
	return 0
}

// Encode returns the data of a log entry for c, in newly allocated memory. It sorts c.Operations by
// key, in place. It rejects an invalid command, which would otherwise stay in every replica's log.
func Encode(c Command) ([]byte, error) {
	sortByKey(c.Operations)
	if err := c.validate(); err != nil {
		return nil, err
	}
	size := commandHeaderBytes
	if c.Idempotency.Window > 0 {
		size += idempotencyBytes
	}
	for k := range c.Operations {
		size += c.Operations[k].encodedBytes()
	}
	usesTTL := slices.ContainsFunc(c.Operations, func(o Operation) bool { return o.TTL > 0 })

	buf := make([]byte, 0, size)
	buf = append(buf, c.format(usesTTL))
	buf = binary.BigEndian.AppendUint64(buf, uint64(c.Session))
	buf = binary.BigEndian.AppendUint16(buf, uint16(c.Slot))
	buf = binary.BigEndian.AppendUint64(buf, c.Seq)
	if c.Idempotency.Window > 0 {
		buf = c.Idempotency.append(buf)
	}
	for k := range c.Operations {
		buf = c.Operations[k].append(buf)
	}
	return buf, nil
}

func sortByKey(operations []Operation) {
	slices.SortFunc(operations, func(a, b Operation) int { return bytes.Compare(a.Key, b.Key) })
}

// format returns the oldest format that can express the command. usesTTL says whether any of its
// operations has a TTL.
func (c *Command) format(usesTTL bool) byte {
	if c.Idempotency.Window > 0 {
		return keyedCommandFormat
	}
	if usesTTL {
		return ttlCommandFormat
	}
	return commandFormat
}

func (r Idempotency) append(buf []byte) []byte {
	buf = append(buf, r.ID[:]...)
	buf = binary.BigEndian.AppendUint32(buf, r.Window)
	if r.HasPosition {
		return binary.BigEndian.AppendUint64(buf, uint64(r.Position)+1)
	}
	return binary.BigEndian.AppendUint64(buf, 0)
}

func (o *Operation) encodedBytes() int {
	size := operationHeaderBytes + len(o.Key) + len(o.Value)
	if o.Conditional {
		size += conditionBytes
	}
	if o.TTL > 0 {
		size += ttlBytes
	}
	return size
}

func (o *Operation) append(buf []byte) []byte {
	op := byte(o.Op)
	if o.Conditional {
		op |= conditionFlag
	}
	if o.TTL > 0 {
		op |= ttlFlag
	}
	buf = append(buf, op)
	buf = binary.BigEndian.AppendUint16(buf, uint16(len(o.Key)))
	buf = binary.BigEndian.AppendUint32(buf, uint32(len(o.Value)))
	if o.Conditional {
		buf = binary.BigEndian.AppendUint64(buf, uint64(o.If))
	}
	if o.TTL > 0 {
		buf = binary.BigEndian.AppendUint32(buf, uint32(o.TTL))
	}
	buf = append(buf, o.Key...)
	return append(buf, o.Value...)
}

// SetNumber overwrites the session, the slot and the sequence number of an encoded command.
func SetNumber(cmd []byte, session raft.Index, slot int, seq uint64) {
	binary.BigEndian.PutUint64(cmd[1:], uint64(session))
	binary.BigEndian.PutUint16(cmd[9:], uint16(slot))
	binary.BigEndian.PutUint64(cmd[11:], seq)
}

// OpenSession returns the command that opens a session. It consists of the format byte alone.
func OpenSession() []byte { return []byte{commandFormat} }

// Decode decodes a command. The keys and values of its operations point into data. The command
// that OpenSession returns decodes to a Command without operations.
func Decode(data []byte) (Command, error) { return decode(data, nil) }

// Validate returns the error that Decode would return, without allocating the operations.
func Validate(data []byte) error {
	_, err := walk(data, func(Operation) {})
	return err
}

// decode is like Decode, but it appends the operations to the caller's empty slice. If that slice
// has enough capacity, decode allocates nothing.
func decode(data []byte, operations []Operation) (Command, error) {
	c, err := walk(data, func(o Operation) {
		if len(operations) == cap(operations) {
			// The slice grows once, to its full size. For a large transaction, letting append grow the slice
			// step by step would allocate five times as much memory in total.
			operations = slices.Grow(operations, countOperations(data))
		}
		operations = append(operations, o)
	})
	if err == nil && len(operations) > 0 {
		c.Operations = operations
	}
	return c, err
}

// countOperations returns how many operations walk visits.
func countOperations(data []byte) (count int) {
	_, _ = walk(data, func(Operation) { count++ })
	return count
}

// walk validates an encoded command, and calls visit for each operation. It leaves the returned
// Command's Operations empty, because a slice of all operations can take eight times the memory of
// the encoded command. If walk returns an error, it may already have visited some operations.
func walk(data []byte, visit func(Operation)) (c Command, err error) {
	if len(data) == 0 {
		return Command{}, fmt.Errorf("%w: no data", ErrMalformed)
	}
	format := data[0]
	headerBytes := commandHeaderBytes
	if format == keyedCommandFormat {
		headerBytes += idempotencyBytes
	}
	switch {
	case format == 0:
		return Command{}, fmt.Errorf("%w: format 0", ErrMalformed)
	case format == 1:
		o, err := decodeFormat1(data)
		if err == nil {
			visit(o)
		}
		return Command{}, err
	case format > keyedCommandFormat:
		return Command{}, newerFormatError("the command", format, keyedCommandFormat)
	case len(data) == 1 && format == commandFormat:
		return Command{}, nil // This command opens a session.
	case len(data) < headerBytes:
		return Command{}, fmt.Errorf("%w: %d bytes", ErrMalformed, len(data))
	}

	c.Session = raft.Index(binary.BigEndian.Uint64(data[1:]))
	c.Slot = int(binary.BigEndian.Uint16(data[9:]))
	c.Seq = binary.BigEndian.Uint64(data[11:])
	if format == keyedCommandFormat {
		c.Idempotency = readIdempotency(data[commandHeaderBytes:])
	}
	data = data[headerBytes:]

	var validator commandValidator
	usesTTL := false
	for len(data) > 0 {
		var o Operation
		o, data, err = decodeOperation(data)
		if err != nil {
			return Command{}, err
		}
		if err := validator.add(&o); err != nil {
			return Command{}, err
		}
		usesTTL = usesTTL || o.TTL > 0
		visit(o)
	}
	if want := c.format(usesTTL); format != want {
		return Command{}, fmt.Errorf("%w: format %d instead of %d", ErrMalformed, format, want)
	}
	return c, validator.finish(&c)
}

func readIdempotency(data []byte) Idempotency {
	r := Idempotency{ID: RequestID(data), Window: binary.BigEndian.Uint32(data[16:])}
	if position := binary.BigEndian.Uint64(data[20:]); position > 0 {
		r.Position, r.HasPosition = raft.Index(position-1), true
	}
	return r
}

// decodeOperation decodes the operation at the start of data, and returns the bytes that follow it.
func decodeOperation(data []byte) (o Operation, rest []byte, err error) {
	o.Conditional = data[0]&conditionFlag != 0
	usesTTL := data[0]&ttlFlag != 0
	headerBytes := operationHeaderBytes
	if o.Conditional {
		headerBytes += conditionBytes
	}
	if usesTTL {
		headerBytes += ttlBytes
	}
	if len(data) < headerBytes {
		return o, nil, fmt.Errorf("%w: operation of %d bytes", ErrMalformed, len(data))
	}

	o.Op = Op(data[0] &^ (conditionFlag | ttlFlag))
	keyLen := int(binary.BigEndian.Uint16(data[1:]))
	valueLen := int64(binary.BigEndian.Uint32(data[3:]))
	if o.Conditional {
		o.If = raft.Index(binary.BigEndian.Uint64(data[operationHeaderBytes:]))
	}
	if usesTTL {
		o.TTL = int(binary.BigEndian.Uint32(data[headerBytes-ttlBytes:]))
		if o.TTL == 0 {
			return o, nil, fmt.Errorf("%w: a ttl of 0 s", ErrMalformed)
		}
	}

	data = data[headerBytes:]
	end := int64(keyLen) + valueLen
	if end > int64(len(data)) {
		return o, nil, fmt.Errorf("%w: key of %d bytes and value of %d in %d", ErrMalformed, keyLen, valueLen, len(data))
	}
	o.Key = data[:keyLen:keyLen]
	o.Value = data[keyLen:end:end]
	return o, data[end:], nil
}

// decodeFormat1 decodes a command of format 1, which stored logs may still have. Such a command holds a single
// operation: the format byte, the op byte, the key's length in two bytes, the key and the value.
func decodeFormat1(data []byte) (Operation, error) {
	const headerBytes = 1 + 1 + 2
	if len(data) < headerBytes {
		return Operation{}, fmt.Errorf("%w: %d bytes", ErrMalformed, len(data))
	}
	op := Op(data[1])
	keyLen := int(binary.BigEndian.Uint16(data[2:]))
	data = data[headerBytes:]
	if keyLen > len(data) {
		return Operation{}, fmt.Errorf("%w: key of %d bytes in %d", ErrMalformed, keyLen, len(data))
	}
	o := Operation{Op: op, Key: data[:keyLen:keyLen], Value: data[keyLen:]}
	return o, o.Validate()
}

// newerFormatError returns the error for a command or a snapshot that only a newer dbdb can read.
func newerFormatError(what string, format, known byte) error {
	return fmt.Errorf("%w: %s has format %d, and this dbdb reads formats up to %d", raft.ErrNewerVersion, what, format, known)
}
