package wal

import (
	"errors"

	"golang.org/x/sys/unix"
)

// This file has the Linux system calls that os.go needs.

// reserve reserves disk space for size bytes. It is not an error if the file system does not support
// fallocate, because the zeros that Allocate writes next claim the space too.
func (f osFile) reserve(size int64) error {
	for {
		err := unix.Fallocate(int(f.Fd()), 0, 0, size)
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case errors.Is(err, unix.EOPNOTSUPP), errors.Is(err, unix.ENOSYS):
			return nil
		}
		return err
	}
}

// datasync calls fdatasync, which syncs the file's contents and size. Unlike fsync, it skips the
// timestamps, which would cost a journal commit for every frame.
func (f osFile) datasync() error {
	for {
		err := unix.Fdatasync(int(f.Fd()))
		if !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}
