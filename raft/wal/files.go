package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
)

// This file has helpers for listing, reading and atomically writing the files of an FS.

// listFiles calls parse for each file name in dir, in sorted order, and returns the values for the
// names that parse accepts. A missing directory counts as empty.
func listFiles[T any](fsys FS, dir string, parse func(name string) (T, bool)) (found []T, err error) {
	names, err := fsys.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, name := range names {
		if value, ok := parse(name); ok {
			found = append(found, value)
		}
	}
	return found, err
}

// readFile reads up to limit bytes of a file, starting at offset. It reuses buf if buf is large
// enough. It also returns the size of the whole file.
func readFile(fsys FS, name string, offset, limit int64, buf []byte) (b []byte, size int64, err error) {
	f, err := fsys.Open(name)
	if err != nil {
		return nil, 0, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	size, err = f.Size()
	if err != nil {
		return nil, 0, err
	}
	if offset < 0 || offset > size {
		return nil, 0, fmt.Errorf("offset %d of %s, which has %d bytes", offset, name, size)
	}
	want := int(min(size-offset, limit))
	b = slices.Grow(buf[:0], want)[:want]
	got, err := f.ReadAt(b, offset)
	if got < want {
		return nil, 0, err
	}
	return b, size, nil
}

// writeFile creates or replaces a file atomically and durably. It calls write to fill a temporary
// file, syncs that file, and renames it. If writing or syncing fails, writeFile removes the
// temporary file, which may be what filled the disk.
func writeFile(fsys FS, dir, tmpName, name string, write func(File) error) error {
	tmpPath := path.Join(dir, tmpName)
	if err := removeIfExists(fsys, tmpPath); err != nil {
		return err
	}
	f, err := fsys.Create(tmpPath)
	if err != nil {
		return err
	}
	err = write(f)
	if err == nil {
		err = f.Sync()
	}
	err = errors.Join(err, f.Close())
	if err != nil {
		return errors.Join(err, removeIfExists(fsys, tmpPath))
	}
	return renameDurably(fsys, dir, tmpName, name)
}

func renameDurably(fsys FS, dir, from, to string) error {
	if err := fsys.Rename(path.Join(dir, from), path.Join(dir, to)); err != nil {
		return err
	}
	return fsys.SyncDir(dir)
}

func removeIfExists(fsys FS, name string) error {
	err := fsys.Remove(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
