package kvstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"dbdb/raft"
)

// A command within these bounds fits into a message and into a record of the log.
const (
	MaxKeyBytes   = 1 << 10
	MaxValueBytes = 1 << 20
	// MaxListBytes bounds several operations together. The log cannot split a command, and a
	// slow link would carry nothing else meanwhile.
	MaxListBytes = 1 << 20
	// OperationBytes is what each of them counts, beside its key and its value.
	OperationBytes = 16
	// MaxTTL is a day, in seconds.
	MaxTTL = 24 * 60 * 60
)

// Op is what an operation does.
type Op byte

// The numbers are in the logs of running clusters, so they never change.
const (
	Set   Op = 1 // gives a key a value
	Del   Op = 2 // removes a key, if it exists
	Check Op = 3 // does nothing: only its condition counts
)

func (op Op) String() string {
	switch op {
	case Set:
		return "set"
	case Del:
		return "del"
	case Check:
		return "check"
	}
	return fmt.Sprintf("op %d", byte(op))
}

// Operation is what a command does with one key.
type Operation struct {
	Op    Op
	Key   []byte
	Value []byte // only of Set
	TTL   int    // only of Set: seconds after which the key may go; 0: it stays. See expiry.go

	// With a condition, nothing happens unless the key was set at index If; 0 means that it
	// must not exist.
	Conditional bool
	If          raft.Index
}

// Command is what a log entry tells the store: operations on different keys, of which all take
// effect, or none.
type Command struct {
	// Session, Slot and Seq number a request, so that it takes effect only once however often it
	// is in the log: see sessions.go. Without a session, they are 0, and each entry counts.
	Session raft.Index
	Slot    int
	Seq     uint64

	Operations []Operation // at least one

	Idempotency Idempotency // optional
}

// What is wrong with a command.
var (
	ErrMalformed     = errors.New("malformed command")
	ErrEmptyKey      = errors.New("empty key")
	ErrKeyTooLarge   = fmt.Errorf("key is larger than %d bytes", MaxKeyBytes)
	ErrValueTooLarge = fmt.Errorf("value is larger than %d bytes", MaxValueBytes)
	ErrListTooLarge  = fmt.Errorf("transaction is larger than %d bytes", MaxListBytes)
	ErrKeyTwice      = errors.New("keys in a transaction must be unique")
)

// An encoded command is:
//
//	format   1 byte
//	session  8 bytes
//	slot     2 bytes
//	seq      8 bytes
//	only in format 4:
//	  request ID    16 bytes
//	  window        4 bytes
//	  position      8 bytes: one more than the index, or 0 if there is none
//	operations, in the order of their keys:
//	  op            1 byte; 128 more if it has a condition, 64 more if it has a ttl
//	  key length    2 bytes
//	  value length  4 bytes
//	  if            8 bytes, only with a condition
//	  ttl           4 bytes, only if it has one
//	  key
//	  value
//
// Numbers are big endian. Lengths of fixed width and the order give each command exactly one
// encoding. A command uses the oldest format that can express it: 3 adds TTLs, and 4 idempotency keys.
const (
	commandFormat        = 2
	ttlCommandFormat     = 3
	keyedCommandFormat   = 4
	commandHeaderBytes   = 1 + 8 + 2 + 8
	operationHeaderBytes = 1 + 2 + 4
	conditionBytes       = 8
	ttlBytes             = 4
	conditionFlag        = 128
	ttlFlag              = 64
)

// Validate returns why the operation must not enter the log, or nil.
func (o *Operation) Validate() error {
	switch {
	case o.Op != Set && o.Op != Del && o.Op != Check:
		return fmt.Errorf("%w: %v", ErrMalformed, o.Op)
	case len(o.Key) == 0:
		return ErrEmptyKey
	case len(o.Key) > MaxKeyBytes:
		return ErrKeyTooLarge
	case len(o.Value) > MaxValueBytes:
		return ErrValueTooLarge
	case o.Op != Set && len(o.Value) > 0:
		return fmt.Errorf("%w: %v with a value", ErrMalformed, o.Op)
	case o.Op == Check && !o.Conditional:
		return fmt.Errorf("%w: check without a condition", ErrMalformed)
	case o.TTL < 0 || o.TTL > MaxTTL || o.TTL > 0 && o.Op != Set:
		return fmt.Errorf("%w: %v with a ttl of %d s", ErrMalformed, o.Op, o.TTL)
	case !o.Conditional && o.If != 0 || o.If > raft.MaxIndex:
		return fmt.Errorf("%w: condition on index %d", ErrMalformed, o.If)
	}
	return nil
}

// validate checks a command with its operations in the order of their keys.
func (c *Command) validate() error {
	var list listCheck
	for k := range c.Operations {
		if err := list.add(&c.Operations[k]); err != nil {
			return err
		}
	}
	return list.finish(c)
}

// listCheck validates the operations of a command one at a time, so that they need not all be in memory.
type listCheck struct {
	count, bytes int
	lastKey      []byte
}

func (l *listCheck) add(o *Operation) error {
	if err := o.Validate(); err != nil {
		return err
	}
	if l.count > 0 {
		switch bytes.Compare(l.lastKey, o.Key) {
		case 0:
			return fmt.Errorf("%w: %q appears twice", ErrKeyTwice, o.Key)
		case 1:
			return fmt.Errorf("%w: key %q after %q", ErrMalformed, o.Key, l.lastKey)
		}
	}
	l.count++
	l.bytes += len(o.Key) + len(o.Value) + OperationBytes
	l.lastKey = o.Key
	return nil
}

// finish checks the list as a whole, and the other fields of its command.
func (l *listCheck) finish(c *Command) error {
	numbered := c.Session > 0 && c.Session <= raft.MaxIndex && c.Slot >= 0 && c.Slot < MaxSlots && c.Seq > 0
	switch {
	case !numbered && (c.Session != 0 || c.Slot != 0 || c.Seq != 0):
		return fmt.Errorf("%w: number %d in slot %d of session %d", ErrMalformed, c.Seq, c.Slot, c.Session)
	case l.count == 0:
		return fmt.Errorf("%w: no operation", ErrMalformed)
	case !c.Idempotency.valid():
		return fmt.Errorf("%w: idempotency %v", ErrMalformed, c.Idempotency)
	case l.count > 1 && l.bytes > MaxListBytes:
		return ErrListTooLarge
	}
	return nil
}

// Encode returns the command as the data of a log entry, in memory of its own. It sorts the
// operations by key. It refuses a bad command, because every replica would meet it again at
// every start.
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
	expires := slices.ContainsFunc(c.Operations, func(o Operation) bool { return o.TTL > 0 })
	buf := append(make([]byte, 0, size), c.format(expires))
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

// format is the oldest one that can express the command, given whether an operation has a TTL.
func (c *Command) format(expires bool) byte {
	if c.Idempotency.Window > 0 {
		return keyedCommandFormat
	}
	if expires {
		return ttlCommandFormat
	}
	return commandFormat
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
	buf = binary.BigEndian.AppendUint16(append(buf, op), uint16(len(o.Key)))
	buf = binary.BigEndian.AppendUint32(buf, uint32(len(o.Value)))
	if o.Conditional {
		buf = binary.BigEndian.AppendUint64(buf, uint64(o.If))
	}
	if o.TTL > 0 {
		buf = binary.BigEndian.AppendUint32(buf, uint32(o.TTL))
	}
	return append(append(buf, o.Key...), o.Value...)
}

// SetNumber gives an encoded command that has none a number in a session.
func SetNumber(cmd []byte, session raft.Index, slot int, seq uint64) {
	binary.BigEndian.PutUint64(cmd[1:], uint64(session))
	binary.BigEndian.PutUint16(cmd[9:], uint16(slot))
	binary.BigEndian.PutUint64(cmd[11:], seq)
}

// OpenSession returns the command that opens a session: a format and no more.
func OpenSession() []byte { return []byte{commandFormat} }

// Decode reads an encoded command; that of OpenSession has no operations. Keys and values share
// the memory of data.
func Decode(data []byte) (Command, error) { return decode(data, nil) }

// Validate returns the error that Decode would, without allocating the operations.
func Validate(data []byte) error {
	_, err := walk(data, func(Operation) {})
	return err
}

// Needs returns the version of the cluster that an encoded command needs, or 0: until all members
// understand it, it must not enter the log.
func Needs(cmd []byte) uint64 {
	switch cmd[0] {
	case ttlCommandFormat:
		return TTLVersion
	case keyedCommandFormat:
		return IdempotencyVersion
	}
	return 0
}

// TTLVersion is the version of a cluster in which keys can expire.
const TTLVersion = 8

// newer is the error for what only a later version of dbdb can read.
func newer(what string, format, known byte) error {
	return fmt.Errorf("%w: %s has format %d, and this dbdb reads formats up to %d", raft.ErrNewerVersion, what, format, known)
}

// decode puts the operations into memory of the caller, if there is enough.
func decode(data []byte, operations []Operation) (Command, error) {
	c, err := walk(data, func(o Operation) {
		if len(operations) == cap(operations) {
			// Growing step by step would allocate five times the memory of a long list.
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

// walk validates an encoded command, and returns it without its operations. It passes each operation to
// visit instead, even if a later one turns out to be malformed. Decoded operations can take eight times
// the memory of their command.
func walk(data []byte, visit func(Operation)) (c Command, err error) {
	if len(data) == 0 {
		return Command{}, fmt.Errorf("%w: no data", ErrMalformed)
	}
	format := data[0]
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
		return Command{}, newer("the command", format, keyedCommandFormat)
	case len(data) == 1 && format == commandFormat:
		return Command{}, nil
	case len(data) < commandHeaderBytes, format == keyedCommandFormat && len(data) < commandHeaderBytes+idempotencyBytes:
		return Command{}, fmt.Errorf("%w: %d bytes", ErrMalformed, len(data))
	}
	c.Session = raft.Index(binary.BigEndian.Uint64(data[1:]))
	c.Slot, c.Seq = int(binary.BigEndian.Uint16(data[9:])), binary.BigEndian.Uint64(data[11:])
	data = data[commandHeaderBytes:]
	if format == keyedCommandFormat {
		c.Idempotency, data = readIdempotency(data), data[idempotencyBytes:]
	}
	var list listCheck
	expires := false
	for len(data) > 0 {
		var o Operation
		o, data, err = decodeOperation(data)
		if err == nil {
			err = list.add(&o)
		}
		if err != nil {
			return Command{}, err
		}
		expires = expires || o.TTL > 0
		visit(o)
	}
	if c.format(expires) != format {
		return Command{}, fmt.Errorf("%w: format %d instead of %d", ErrMalformed, format, c.format(expires))
	}
	return c, list.finish(&c)
}

// decodeOperation also returns the data after the operation.
func decodeOperation(data []byte) (o Operation, rest []byte, err error) {
	size := operationHeaderBytes
	if o.Conditional = data[0]&conditionFlag != 0; o.Conditional {
		size += conditionBytes
	}
	if data[0]&ttlFlag != 0 {
		size += ttlBytes
	}
	if len(data) < size {
		return o, nil, fmt.Errorf("%w: operation of %d bytes", ErrMalformed, len(data))
	}
	o.Op = Op(data[0] &^ (conditionFlag | ttlFlag))
	keyLen, valueLen := int(binary.BigEndian.Uint16(data[1:])), int64(binary.BigEndian.Uint32(data[3:]))
	if o.Conditional {
		o.If = raft.Index(binary.BigEndian.Uint64(data[operationHeaderBytes:]))
	}
	if data[0]&ttlFlag != 0 {
		if o.TTL = int(binary.BigEndian.Uint32(data[size-ttlBytes:])); o.TTL == 0 {
			return o, nil, fmt.Errorf("%w: a ttl of 0 s", ErrMalformed)
		}
	}
	data = data[size:]
	end := int64(keyLen) + valueLen
	if end > int64(len(data)) {
		return o, nil, fmt.Errorf("%w: key of %d bytes and value of %d in %d", ErrMalformed, keyLen, valueLen, len(data))
	}
	o.Key, o.Value = data[:keyLen:keyLen], data[keyLen:end:end]
	return o, data[end:], nil
}

// decodeFormat1 reads a command of an older log: format, op, the length of the key in two bytes,
// the key and the value.
func decodeFormat1(data []byte) (Operation, error) {
	const headerBytes = 1 + 1 + 2
	if len(data) < headerBytes {
		return Operation{}, fmt.Errorf("%w: %d bytes", ErrMalformed, len(data))
	}
	op, keyLen := Op(data[1]), int(binary.BigEndian.Uint16(data[2:]))
	data = data[headerBytes:]
	if keyLen > len(data) {
		return Operation{}, fmt.Errorf("%w: key of %d bytes in %d", ErrMalformed, keyLen, len(data))
	}
	o := Operation{Op: op, Key: data[:keyLen:keyLen], Value: data[keyLen:]}
	return o, o.Validate()
}
