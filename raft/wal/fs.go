package wal

import "io"

// This file defines the interface through which the package reaches the disk.

// FS is the set of file system operations that this package needs. It is small enough to simulate
// byte by byte. OS is the real implementation, and tests/simdisk has an implementation that loses
// unsynced data in a crash.
//
// All names are slash-separated paths. The error for a missing file is fs.ErrNotExist.
type FS interface {
	// MkdirAll durably creates a directory and its parents, unless they exist.
	MkdirAll(dir string) error
	// ReadDir returns the sorted names of the files in a directory.
	ReadDir(dir string) ([]string, error)
	// Create creates an empty file and opens it for reading and writing. The file must not exist.
	Create(name string) (File, error)
	// Open opens an existing file for reading and writing.
	Open(name string) (File, error)
	// Rename atomically renames a file within its directory. It replaces newname if that exists.
	Rename(oldname, newname string) error
	// Remove removes a file.
	Remove(name string) error
	// SyncDir makes the names in a directory durable. Until then, a crash can undo the creation,
	// renaming or removal of a file (etcd#6368).
	SyncDir(dir string) error
	// Lock takes an exclusive lock on a file and writes the process ID into the file. The lock is
	// held until the result is closed or the process ends. If another process holds the lock, the
	// error is a *LockedError.
	Lock(name string) (io.Closer, error)
}

// File is an open file of an FS.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	// Size returns the file's size in bytes.
	Size() (int64, error)
	// Allocate extends an empty file to size bytes, all zero, and reserves disk space for them.
	Allocate(size int64) error
	// Sync makes the file's contents and size durable (fdatasync). After a failure, the contents
	// are unknown, and the caller must end the process.
	Sync() error
}
