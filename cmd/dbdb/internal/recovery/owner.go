package recovery

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"dbdb/kvstore/usertext"
	"dbdb/raft/wal"
)

// ownerFS is the file system of a recovery that runs as root. It gives each new file to the owner of the old files,
// because the node runs as that user, and only a file's owner may read it. The owner changes before a file has any
// content, so that an interrupted recovery leaves no unreadable data either.
type ownerFS struct {
	wal.OS
	uid, gid int
	warn     func()
}

// fileSystem returns an ownerFS if this process runs as root. A restore may find no old files, so the owner is that of
// the nearest path that exists: the identity, the data directory, or a folder above it.
func (cfg Config) fileSystem() wal.FS {
	if os.Geteuid() != 0 {
		return wal.OS{}
	}
	path := filepath.Join(cfg.DataDir, "identity.json")
	for isMissing(path) && path != filepath.Dir(path) {
		path = filepath.Dir(path)
	}
	nearest, err := os.Stat(path)
	if err != nil {
		return wal.OS{} // Opening the directory explains the error.
	}
	ids := nearest.Sys().(*syscall.Stat_t)
	warn := sync.OnceFunc(func() {
		fmt.Fprintf(cfg.Out, "Warning: the new files did not get the owner of the old ones. Before you start the node, run: chown -R %d:%d %s\n",
			ids.Uid, ids.Gid, usertext.ShellQuote(cfg.DataDir))
	})
	return ownerFS{uid: int(ids.Uid), gid: int(ids.Gid), warn: warn}
}

func (o ownerFS) Create(name string) (wal.File, error) {
	f, err := o.OS.Create(name)
	if err == nil {
		o.giveAway(name)
	}
	return f, err
}

func (o ownerFS) MkdirAll(dir string) error {
	isNew := isMissing(dir)
	if parent := filepath.Dir(filepath.Clean(dir)); isNew && parent != dir {
		if err := o.MkdirAll(parent); err != nil { // The owner must be able to enter a new parent too.
			return err
		}
	}
	err := o.OS.MkdirAll(dir)
	if err == nil && isNew {
		o.giveAway(dir)
	}
	return err
}

// Lock creates the lock file if a copy of the directory has left it out.
func (o ownerFS) Lock(name string) (io.Closer, error) {
	isNew := isMissing(name)
	lock, err := o.OS.Lock(name)
	if err == nil && isNew {
		o.giveAway(name)
	}
	return lock, err
}

// giveAway only warns of a failure, because a container or a network share may deny root a change of owner.
func (o ownerFS) giveAway(name string) {
	if err := os.Lchown(name, o.uid, o.gid); err != nil {
		o.warn()
	}
}

func isMissing(name string) bool {
	_, err := os.Lstat(name)
	return errors.Is(err, fs.ErrNotExist)
}
