package wal

import (
	"errors"
	"fmt"
)

// This file defines the errors that Open can return.

// LockedError means that another process is using the data directory.
type LockedError struct {
	Path string // the data directory, or the lock file if the error comes directly from FS.Lock
	PID  int    // the other process's ID, or 0 if it is unknown
}

func (e *LockedError) Error() string {
	if e.PID == 0 {
		return fmt.Sprintf("data directory %s is in use by another dbdb", e.Path)
	}
	return fmt.Sprintf("data directory %s is in use by another dbdb (pid %d)", e.Path, e.PID)
}

// MismatchError means that the data directory belongs to another node.
type MismatchError struct {
	Path string // the data directory
	Have string // the node whose data the directory holds
	Want string // the node named in Options.Node
}

func (e *MismatchError) Error() string {
	return fmt.Sprintf("data directory %s holds the data of %q, not %q", e.Path, e.Have, e.Want)
}

// FormatError means that a file is intact, but has a format that this version of dbdb does not
// support. Another version of dbdb wrote the file.
type FormatError struct {
	File    string
	Version uint64
}

func (e *FormatError) Error() string {
	return fmt.Sprintf("%s has format %d, which this version of dbdb does not support", e.File, e.Version)
}

// AccessError means that the data directory cannot be used at all. For example, permission is
// denied, the file system is read-only, or the path is not a directory.
type AccessError struct {
	Path string // the data directory
	Err  error  // the file system's error, which names the file
}

func (e *AccessError) Error() string {
	return fmt.Sprintf("cannot use data directory %s: %v", e.Path, e.Err)
}

// Unwrap returns the file system's error.
func (e *AccessError) Unwrap() error { return e.Err }

// CorruptError means that the stored bytes differ from what was written. Acknowledged entries may
// be lost, so the server must not start.
type CorruptError struct {
	File   string
	Offset int64 // the byte offset of the corruption, or 0 if it concerns the whole file
	What   string
}

func (e *CorruptError) Error() string {
	return fmt.Sprintf("%s is corrupt at offset %d: %s", e.File, e.Offset, e.What)
}

// errNotAFile means that the lock file is not a regular file. It may be a named pipe, for example.
var errNotAFile = errors.New("not a regular file")
