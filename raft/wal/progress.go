package wal

import "sync/atomic"

// This file lets a node tell a slow disk from a hung one.

// Progress returns a number that rises with each write and sync of the Log. A Save that starts a
// segment or installs a snapshot needs several syncs, so its duration alone would make a slow disk
// look hung. Unlike the other methods, Progress may be called from any goroutine.
func (l *Log) Progress() uint64 { return l.progress.Load() }

// progressFS counts the steps with which a Log creates, publishes and removes files.
type progressFS struct {
	FS
	steps *atomic.Uint64
}

func (p progressFS) Create(name string) (File, error) {
	defer p.steps.Add(1)
	return p.FS.Create(name)
}

func (p progressFS) Rename(oldname, newname string) error {
	defer p.steps.Add(1)
	return p.FS.Rename(oldname, newname)
}

func (p progressFS) SyncDir(dir string) error {
	defer p.steps.Add(1)
	return p.FS.SyncDir(dir)
}
