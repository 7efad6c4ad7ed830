package importer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"

	"dbdb/cmd/dbdb/internal/cli"
	"dbdb/cmd/dbdb/internal/limits"
	"dbdb/cmd/dbdb/internal/terminal"
	"dbdb/kvstore/api"
)

// This file lets dbdb import read its input more than once, even from a pipe.

// input has three readers of the same bytes, which must be used in this order.
type input struct {
	first  io.Reader   // for the first pass
	seen   io.ReaderAt // all that the first pass has read
	second io.Reader   // for the second pass
}

// newInput returns the unread part of standard input. It keeps anything but a regular file in memory.
func newInput(ctx context.Context, s cli.Streams) (input, error) {
	if file, isFile := s.In.(*os.File); isFile && isRegular(file) {
		offset, err := file.Seek(0, io.SeekCurrent)
		unread := io.NewSectionReader(file, offset, math.MaxInt64)
		return input{first: unread, seen: unread, second: file}, err
	}
	limits.LimitHeap() // Otherwise the garbage of the import could grow as large as the spool.
	held := &spool{limit: pipeLimit()}
	pipe := terminal.Input(ctx, s, "JSON lines")
	return input{first: io.TeeReader(pipe, held), seen: held, second: held}, nil
}

func isRegular(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Mode().IsRegular()
}

func fromStart(whole io.ReaderAt) io.Reader { return io.NewSectionReader(whole, 0, math.MaxInt64) }

// availableMemory is a variable so that tests can lower it.
var availableMemory = limits.Memory

// pipeLimit returns how many bytes of a pipe an import may hold. The import may share a container with a node, which
// needs the rest of the memory.
func pipeLimit() int64 { return min(4<<30, availableMemory()/4) }

var errPipeLimit = errors.New("the limit for a pipe")

// chunkBytes is the size of a spool's chunks. One growing slice would be copied again and again, and could not be
// freed before its last byte is read.
const chunkBytes = 256 << 10

// spool keeps the bytes of a pipe in memory. A temporary file could leave the keys, which may be secrets, on a disk.
// Fill the spool with Write, then check it with ReadAt, and finally empty it with Read.
type spool struct {
	limit  int64
	size   int64
	chunks net.Buffers // all but the last are full
}

func (s *spool) Write(p []byte) (int, error) {
	if s.size+int64(len(p)) > s.limit {
		return 0, fmt.Errorf("the input is larger than %s, which is %w", api.FormatBytes(s.limit), errPipeLimit)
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
