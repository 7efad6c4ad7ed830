//go:build unix && !linux

package wal

// This file stands in for os_linux.go on other Unix systems.

// reserve does nothing. The zeros that Allocate writes next claim the space.
func (f osFile) reserve(int64) error { return nil }

// datasync does a full fsync, which on macOS also flushes the drive's cache.
func (f osFile) datasync() error { return f.File.Sync() }
