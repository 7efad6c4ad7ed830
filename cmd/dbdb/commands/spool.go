package commands

import (
	"fmt"
	"io"
	"net"

	"dbdb/kvstore/api"
)

// chunkBytes is the size of a spool's chunks. One growing slice would be copied again and again, and could not be
// freed before its last byte is read.
const chunkBytes = 256 << 10

// spool keeps the bytes of a pipe in memory. A temporary file could leave the keys, which may be secrets, on a disk.
// Fill the spool with Write, then check it with ReadAt, and finally empty it with Read.
type spool struct {
	limit  int64
	size   int64
	chunks net.Buffers // all but the last are full
	err    error       // set once a Write has exceeded the limit
}

func (s *spool) Write(p []byte) (int, error) {
	if s.size+int64(len(p)) > s.limit {
		s.err = fmt.Errorf("the input is larger than %s, which is the limit for a backup from a pipe", api.FormatBytes(s.limit))
	}
	if s.err != nil {
		return 0, s.err
	}
	for rest := p; len(rest) > 0; {
		if s.size%chunkBytes == 0 {
			s.chunks = append(s.chunks, make([]byte, 0, chunkBytes))
		}
		last := &s.chunks[len(s.chunks)-1]
		n := min(len(rest), chunkBytes-len(*last))
		*last = append(*last, rest[:n]...)
		rest = rest[n:]
		s.size += int64(n)
	}
	return len(p), nil
}

func (s *spool) ReadAt(p []byte, offset int64) (n int, err error) {
	for n < len(p) {
		at := offset + int64(n)
		if at >= s.size {
			return n, io.EOF
		}
		chunk := s.chunks[at/chunkBytes]
		n += copy(p[n:], chunk[at%chunkBytes:])
	}
	return n, nil
}

// Read frees each chunk once it is read.
func (s *spool) Read(p []byte) (int, error) { return s.chunks.Read(p) }
