// Package fsync lets a test delay, block or skip the fsyncs of a file system.
//
// This package is dbdb's own, and promises nothing to other programs.
package fsync

import "dbdb/raft/wal"

// A Hook runs in place of the fsync of a file or a directory. It calls sync to perform the fsync.
type Hook func(sync func() error) error

// Intercept returns a file system whose fsyncs go through the hook.
func Intercept(fs wal.FS, hook Hook) wal.FS { return hookedFS{fs, hook} }

type hookedFS struct {
	wal.FS
	hook Hook
}

func (fs hookedFS) Create(name string) (wal.File, error) { return fs.wrap(fs.FS.Create(name)) }
func (fs hookedFS) Open(name string) (wal.File, error)   { return fs.wrap(fs.FS.Open(name)) }

func (fs hookedFS) SyncDir(dir string) error {
	return fs.hook(func() error { return fs.FS.SyncDir(dir) })
}

func (fs hookedFS) wrap(f wal.File, err error) (wal.File, error) {
	if err != nil {
		return nil, err
	}
	return hookedFile{f, fs.hook}, nil
}

type hookedFile struct {
	wal.File
	hook Hook
}

func (f hookedFile) Sync() error { return f.hook(f.File.Sync) }
