package simdisk

import "slices"

// CrashPolicy decides which unsynced changes survive a crash.
type CrashPolicy uint8

const (
	// LoseUnsynced discards all unsynced changes.
	LoseUnsynced CrashPolicy = iota
	// KeepPrefix keeps the first changes of each file and directory, up to a random byte.
	KeepPrefix
	// KeepSectors keeps a random subset of the sectors, size changes and directory changes, because a disk may
	// reorder cached writes.
	KeepSectors
	// KeepAll makes everything durable.
	KeepAll
	// KillProcess ends the process but not the machine (kill -9): the next process sees the
	// unsynced changes, and a later crash may still undo them.
	KillProcess
)

// Crash ends the process: its open files fail, and its locks are released. All injected faults
// end, but a full disk stays full. The policy decides which unsynced changes survive.
func (d *Disk) Crash(policy CrashPolicy) {
	d.crashes++
	d.locks = nil
	d.Off, d.cutAt, d.shortErr = false, 0, nil
	d.faults = [opKinds]fault{}
	if policy == KillProcess {
		return
	}
	for _, dir := range d.dirs {
		files := dir.files()
		for _, op := range chooseNames(d.rand, policy, dir.pending) {
			dir.durable = op.apply(dir.durable)
		}
		dir.now, dir.pending = append(dir.now[:0], dir.durable...), dir.pending[:0]
		for _, f := range files {
			f.crash(d.rand, policy)
		}
	}
}

// files returns the files with unsynced changes that may be in the directory after a crash.
func (dir *directory) files() []*inode {
	var files []*inode
	add := func(f *inode) {
		if f != nil && len(f.pending) > 0 && !slices.Contains(files, f) {
			files = append(files, f)
		}
	}
	for _, e := range dir.durable {
		add(e.file)
	}
	for _, op := range dir.pending {
		add(op.file)
	}
	return files
}

func chooseNames(rand Rand, policy CrashPolicy, ops []nameOp) []nameOp {
	switch {
	case policy == KeepAll || len(ops) == 0:
		return ops
	case policy == KeepPrefix:
		return ops[:rand.IntN(len(ops)+1)]
	case policy == KeepSectors:
		return slices.DeleteFunc(slices.Clone(ops), func(nameOp) bool { return rand.IntN(2) == 0 })
	}
	return nil
}

// crash undoes all unsynced changes, and then redoes what the policy lets survive.
func (f *inode) crash(rand Rand, policy CrashPolicy) {
	for k := len(f.pending) - 1; k >= 0; k-- {
		c := f.pending[k]
		f.size -= c.growth
		f.poke(c.replaced(), c.off)
	}
	keep := 0
	if policy == KeepPrefix {
		total := 0
		for _, c := range f.pending {
			total += c.weight()
		}
		keep = rand.IntN(total + 1)
	}
	for _, c := range f.pending {
		switch {
		case c.fate == fateDurable || policy == KeepAll:
			f.redo(c, 0, len(c.written))
		case policy == KeepPrefix:
			if keep > 0 {
				f.redo(c, 0, min(keep, len(c.written)))
			}
			keep -= c.weight()
		case policy == KeepSectors:
			f.redoSectors(rand, c)
		}
	}
	f.forgetPending()
	f.failed = false
	f.clearBeyond()
}

// weight returns the length of a change for KeepPrefix. A size change counts as one byte.
func (c byteChange) weight() int {
	if c.growth > 0 {
		return 1
	}
	return len(c.written)
}

// redo applies a size change again, or a byte range of a write.
func (f *inode) redo(c byteChange, from, to int) {
	f.size = max(f.size, c.size)
	f.poke(c.written[from:to], c.off+int64(from))
}

func (f *inode) redoSectors(rand Rand, c byteChange) {
	if c.growth > 0 {
		if rand.IntN(2) == 1 {
			f.redo(c, 0, 0)
		}
		return
	}
	for from := 0; from < len(c.written); {
		to := min(len(c.written), from+SectorBytes-int((c.off+int64(from))%SectorBytes))
		if rand.IntN(2) == 1 {
			f.redo(c, from, to)
		}
		from = to
	}
}
