package simdisk

import (
	"io"
	"io/fs"
	"slices"
)

// SectorBytes is the size of a sector.
const SectorBytes = 512

const pageBytes = 4096

type page [pageBytes]byte

// inode holds a file's volatile image, and the unsynced changes that a crash can undo. A missing page reads as
// zeros.
type inode struct {
	size    int64
	pages   []*page
	pending []byteChange
	// failed is set if a Sync has failed since the last crash. In that case, pending also holds changes that no
	// later Sync makes durable.
	failed bool
}

// byteChange is an unsynced write or, if growth is not 0, a change of size.
type byteChange struct {
	growth  int64 // bytes by which the size grew
	size    int64 // the size it grew to
	off     int64
	written []byte
	old     []byte // what the write replaced, without the part beyond the file's pages, which was zeros
	fate    fate
}

type fate uint8

const (
	fateUnsynced fate = iota // the next Sync makes it durable
	fateDurable              // synced, but still listed because an earlier change was lost
	fateLost                 // a failed Sync covered it: it never becomes durable
)

// replaced returns all the bytes that a write replaced.
func (c byteChange) replaced() []byte {
	all := make([]byte, len(c.written))
	copy(all, c.old)
	return all
}

func (f *inode) readAt(p []byte, off int64) {
	for len(p) > 0 {
		k, in := off/pageBytes, off%pageBytes
		n := min(len(p), int(pageBytes-in))
		if k < int64(len(f.pages)) && f.pages[k] != nil {
			copy(p[:n], f.pages[k][in:])
		} else {
			clear(p[:n])
		}
		p, off = p[n:], off+int64(n)
	}
}

func (f *inode) poke(p []byte, off int64) {
	for len(p) > 0 {
		k, in := off/pageBytes, off%pageBytes
		n := min(len(p), int(pageBytes-in))
		for k >= int64(len(f.pages)) {
			f.pages = append(f.pages, nil)
		}
		if f.pages[k] == nil {
			f.pages[k] = new(page)
		}
		copy(f.pages[k][in:], p[:n])
		p, off = p[n:], off+int64(n)
	}
}

// clearBeyond clears the last page after the end of the file, in case the file grows again.
func (f *inode) clearBeyond() {
	k, in := f.size/pageBytes, f.size%pageBytes
	if k >= int64(len(f.pages)) {
		return
	}
	if in == 0 {
		f.pages = f.pages[:k]
		return
	}
	f.pages = f.pages[:k+1]
	if f.pages[k] != nil {
		clear(f.pages[k][in:])
	}
}

func (f *inode) grow(size int64) {
	if size > f.size {
		f.pending = append(f.pending, byteChange{growth: size - f.size, size: size})
		f.size = size
	}
}

func (f *inode) writeAt(p []byte, off int64) {
	if len(p) == 0 {
		return
	}
	f.grow(off + int64(len(p)))
	inPages := int64(len(f.pages))*pageBytes - off
	old := make([]byte, min(max(inPages, 0), int64(len(p))))
	f.readAt(old, off)
	f.pending = append(f.pending, byteChange{off: off, written: slices.Clone(p), old: old})
	f.poke(p, off)
}

// sync makes the unsynced changes durable: they can no longer be undone.
func (f *inode) sync() {
	if f.failed {
		// Keep the changes listed: a crash must undo them to reach the earlier write that the failed Sync lost.
		for k := range f.pending {
			if f.pending[k].fate == fateUnsynced {
				f.pending[k].fate = fateDurable
			}
		}
		return
	}
	f.forgetPending()
}

// forgetPending keeps the list's memory for reuse, but frees the bytes of its writes.
func (f *inode) forgetPending() {
	clear(f.pending)
	f.pending = f.pending[:0]
}

// failSync models a failed fsync on Linux, which marks the dirty pages as clean. Readers still see the data and
// the next fsync succeeds, but the pages never reach the disk.
func (f *inode) failSync() {
	f.failed = true
	for k := range f.pending {
		if f.pending[k].fate == fateUnsynced {
			f.pending[k].fate = fateLost
		}
	}
}

type openFile struct {
	disk   *Disk
	file   *inode
	name   string
	opened int // the disk's crash count when the file was opened
	closed bool
}

func (h *openFile) usable(op Op) error {
	switch {
	case h.opened != h.disk.crashes:
		return ErrDead
	case h.closed:
		return &fs.PathError{Op: op.String(), Path: h.name, Err: fs.ErrClosed}
	}
	return nil
}

func (h *openFile) begin(op Op) error {
	if err := h.usable(op); err != nil {
		return err
	}
	return h.disk.begin(op)
}

func (h *openFile) ReadAt(p []byte, off int64) (int, error) {
	if err := h.begin(OpRead); err != nil {
		return 0, err
	}
	if off < 0 {
		return 0, &fs.PathError{Op: "read", Path: h.name, Err: fs.ErrInvalid}
	}
	n := int(max(0, min(int64(len(p)), h.file.size-off)))
	h.file.readAt(p[:n], off)
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

func (h *openFile) WriteAt(p []byte, off int64) (int, error) {
	if err := h.begin(OpWrite); err != nil {
		return 0, err
	}
	if off < 0 {
		return 0, &fs.PathError{Op: "write", Path: h.name, Err: fs.ErrInvalid}
	}
	if err := h.disk.room(off+int64(len(p)) > h.file.size); err != nil {
		return 0, &fs.PathError{Op: "write", Path: h.name, Err: err}
	}
	if err := h.disk.shortErr; err != nil {
		n := min(h.disk.shortSize, len(p))
		h.disk.shortErr = nil
		h.file.writeAt(p[:n], off)
		return n, err
	}
	h.file.writeAt(p, off)
	if err := h.disk.checkPower(); err != nil {
		return 0, err
	}
	return len(p), nil
}

func (h *openFile) Size() (int64, error) {
	if err := h.begin(OpRead); err != nil {
		return 0, err
	}
	return h.file.size, nil
}

func (h *openFile) Allocate(size int64) error {
	if err := h.begin(OpAllocate); err != nil {
		return err
	}
	if err := h.disk.room(size > h.file.size); err != nil {
		return &fs.PathError{Op: "allocate", Path: h.name, Err: err}
	}
	if size < h.file.size {
		return &fs.PathError{Op: "allocate", Path: h.name, Err: fs.ErrInvalid}
	}
	h.file.grow(size)
	return h.disk.checkPower()
}

func (h *openFile) Sync() error {
	if err := h.usable(OpSync); err != nil {
		return err
	}
	err := h.disk.begin(OpSync)
	switch {
	case h.disk.Off:
		return ErrPowerCut // The power failed before any data became durable.
	case err != nil:
		h.file.failSync()
		return err
	}
	h.file.sync()
	return nil
}

func (h *openFile) Close() error {
	if h.opened != h.disk.crashes {
		return ErrDead
	}
	h.closed = true
	return nil
}
