//go:build unix

package wal

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// This file implements FS on Unix.

// OS is the operating system's file system. Its files are readable only by their owner, because they
// hold the users' data.
type OS struct{}

var _ FS = OS{}

// MkdirAll implements FS.
func (OS) MkdirAll(dir string) error {
	dir = filepath.Clean(dir)
	if parent := filepath.Dir(dir); parent != dir {
		if err := (OS{}).MkdirAll(parent); err != nil {
			return err
		}
	}
	err := os.Mkdir(dir, 0o700)
	if err == nil {
		return OS{}.SyncDir(filepath.Dir(dir))
	}
	// Mkdir also fails if the directory exists. Another node may even have created it just now.
	info, statErr := os.Stat(dir)
	switch {
	case statErr != nil:
		return err
	case !info.IsDir():
		return &fs.PathError{Op: "mkdir", Path: dir, Err: syscall.ENOTDIR}
	}
	return syncExisting(dir)
}

// syncExisting makes the name of an existing directory durable, because an earlier dbdb may have
// created the directory and been killed before it synced the parent. If the parent is inaccessible,
// read-only or cannot be synced, dbdb did not create the directory, so the error is ignored.
func syncExisting(dir string) error {
	err := OS{}.SyncDir(filepath.Dir(dir))
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) || errors.Is(err, syscall.EINVAL) {
		return nil
	}
	return err
}

// ReadDir implements FS.
func (OS) ReadDir(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		if !e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names, nil
}

// Create implements FS.
func (OS) Create(name string) (File, error) {
	return openOSFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL)
}

// Open implements FS.
func (OS) Open(name string) (File, error) { return openOSFile(name, os.O_RDWR) }

func openOSFile(name string, flag int) (File, error) {
	f, err := os.OpenFile(name, flag, 0o600)
	if err != nil {
		return nil, err
	}
	return osFile{f}, nil
}

// Rename implements FS.
func (OS) Rename(oldname, newname string) error { return os.Rename(oldname, newname) }

// Remove implements FS.
func (OS) Remove(name string) error { return os.Remove(name) }

// SyncDir implements FS.
func (OS) SyncDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// Lock implements FS with flock. The kernel releases the lock when the process ends, even if the
// process is killed. The lock file is never removed, because two processes could then lock two
// different files of the same name.
func (OS) Lock(name string) (io.Closer, error) {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	if err := lockAndWritePID(f); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return lockFile{f}, nil
}

// lockAndWritePID locks f without waiting, and replaces its contents with this process's ID.
func lockAndWritePID(f *os.File) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return &fs.PathError{Op: "lock", Path: f.Name(), Err: errNotAFile}
	}
	err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		pid := 0 // The ID stays 0 if the file does not contain a number.
		_, _ = fmt.Fscan(io.LimitReader(f, 32), &pid)
		return &LockedError{Path: f.Name(), PID: pid}
	}
	if err != nil {
		return &fs.PathError{Op: "flock", Path: f.Name(), Err: err}
	}
	if err := f.Truncate(0); err != nil {
		return err
	}
	_, err = fmt.Fprintln(f, os.Getpid())
	return err
}

// lockFile is a file that this process has locked, and that contains this process's ID.
type lockFile struct{ *os.File }

// Close erases the process ID and then releases the lock. Scripts read the ID to stop the process,
// so a stale ID could make them stop an unrelated process that has been given the same ID.
func (f lockFile) Close() error {
	err := f.Truncate(0)
	return errors.Join(err, f.File.Close())
}

// osFile implements File for OS.
type osFile struct{ *os.File }

func (f osFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// zeros is the buffer that Allocate writes from. Linux may cache each write as one unit, and then
// counts that whole unit as written whenever a frame changes a part of it. So the buffer is small. An
// even smaller buffer would slow Allocate down, and the log waits for Allocate.
var zeros [64 << 10]byte

// Allocate first reserves the space, so that it detects a full disk before it writes anything. It
// then fills the space with zeros, which makes later syncs faster. On ext4, a 4 KiB write and
// fdatasync took half as long in written blocks as in blocks that were only reserved, because the
// first write to a reserved block must also update the journal.
func (f osFile) Allocate(size int64) error {
	if err := f.reserve(size); err != nil {
		return &fs.PathError{Op: "allocate", Path: f.Name(), Err: err}
	}
	for offset := int64(0); offset < size; offset += int64(len(zeros)) {
		n := min(int64(len(zeros)), size-offset)
		if _, err := f.WriteAt(zeros[:n], offset); err != nil {
			return err
		}
	}
	return nil
}

func (f osFile) Sync() error {
	if err := f.datasync(); err != nil {
		return &fs.PathError{Op: "fdatasync", Path: f.Name(), Err: err}
	}
	return nil
}
