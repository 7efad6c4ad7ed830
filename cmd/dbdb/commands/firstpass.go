package commands

import (
	"context"
	"fmt"
	"io"
	"iter"
	"math"
	"os"

	"dbdb/cmd/dbdb/internal/backup"
	"dbdb/cmd/dbdb/internal/cli"
	"dbdb/cmd/dbdb/internal/limits"
	"dbdb/kvstore"
)

// This file is the first of the two passes in which dbdb import reads a backup. Only the marker shows whether a backup
// is whole, and the marker comes last. So the first pass checks, and the second pass stores. Any other input may never
// end, so it streams.

// checkedInput returns the input to store. It fails if the input has a first pass, and that pass refuses it.
func (i *importer) checkedInput(ctx context.Context, clusterIndex uint64) (in io.Reader, err error) {
	var whole io.ReaderAt // nil if the input streams
	file, isFile := i.In.(*os.File)
	switch {
	case i.isCopy && !i.exact:
		in = Input(ctx, i.Streams, "JSON lines")
	case isFile && isRegular(file):
		whole, err = i.backupInFile(file) // This comes first, because Input moves the file's offset.
		in = Input(ctx, i.Streams, "JSON lines")
	default:
		in, whole, err = i.holdBackup(Input(ctx, i.Streams, "JSON lines"))
	}
	if err != nil || whole == nil {
		return in, err
	}
	return in, i.firstPass(ctx, whole, clusterIndex)
}

func isRegular(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Mode().IsRegular()
}

// backupInFile returns the unread part of a file, or nil if the file needs no first pass.
func (i *importer) backupInFile(file *os.File) (io.ReaderAt, error) {
	offset, err := file.Seek(0, io.SeekCurrent)
	if err != nil {
		return nil, err
	}
	marker, err := peekMarker(file)
	if err != nil {
		return nil, err
	}
	unread := io.NewSectionReader(file, offset, math.MaxInt64)
	if i.exact || marker.Since != "" || beginsLikeBackup(fromStart(unread)) {
		return unread, nil
	}
	return nil, nil
}

// availableMemory is a variable so that tests can lower it.
var availableMemory = limits.Memory

// pipeLimit returns how many bytes of a pipe an import may hold. The import may share a container with a node, which
// needs the rest of the memory.
func pipeLimit() int64 { return min(4<<30, availableMemory()/4) }

// holdBackup reads a pipe into memory if it needs a first pass. Otherwise whole is nil. In both cases, all has every
// byte of the pipe.
func (i *importer) holdBackup(pipe io.Reader) (all io.Reader, whole io.ReaderAt, err error) {
	held := &spool{limit: pipeLimit()}
	isBackup := i.exact || beginsLikeBackup(io.TeeReader(pipe, held))
	if isBackup {
		limits.LimitHeap() // Otherwise the garbage of the import could grow as large as the spool.
		_, err = io.Copy(held, pipe)
	}
	switch {
	case held.err != nil:
		return nil, nil, cli.WithHint(held.err, "Nothing was stored. Save the backup to a file, and import that file")
	case err != nil:
		return nil, nil, fmt.Errorf("nothing was stored: %w", err)
	case !isBackup:
		return io.MultiReader(held, pipe), nil, nil
	}
	return held, held, nil
}

// beginsLikeBackup reads the first key, and reports whether it has an index. The import reports any error when it
// reads the same bytes again.
func beginsLikeBackup(in io.Reader) bool {
	r, err := backup.NewReader(in)
	if err != nil {
		return false
	}
	_, err = r.Next()
	return err == nil && r.IsExport()
}

func fromStart(whole io.ReaderAt) io.Reader { return io.NewSectionReader(whole, 0, math.MaxInt64) }

const salvageHint = "Nothing was stored. To salvage keys, give the backup to dbdb diff, and import the lines that you trust"

// firstPass returns an error unless the whole input may be stored.
func (i *importer) firstPass(ctx context.Context, whole io.ReaderAt, clusterIndex uint64) (err error) {
	i.reader, err = backup.NewReader(fromStart(whole))
	if err != nil {
		return err
	}
	err = i.readLines(ctx, i.checkKey)
	if err != nil && !i.reader.IsExport() {
		return explainUnstored(err)
	}
	if err == nil {
		err = i.reader.Check(entriesOf(ctx, whole))
	}
	switch {
	case ctx.Err() != nil:
		return explainUnstored(errInterrupted)
	case err != nil:
		return cli.WithHint(err, salvageHint)
	}
	if err := i.checkCopy(i.reader.Marker(), clusterIndex, "Nothing was stored"); err != nil {
		return err
	}
	if i.exact {
		return i.checkExact(ctx)
	}
	return nil
}

// checkKey rejects a line that a node would reject. With --exact, it also remembers the key.
func (i *importer) checkKey(_ context.Context, line backup.Line) error {
	if i.exact {
		i.keys[line.Key] = i.keys[line.Key] || !line.HasTTL()
	}
	_, err := line.Entry()
	return err
}

// entriesOf reads the keys of an input whose lines are known to be valid. It ends early if ctx does.
func entriesOf(ctx context.Context, whole io.ReaderAt) iter.Seq[kvstore.Entry] {
	return func(yield func(kvstore.Entry) bool) {
		r, err := backup.NewReader(fromStart(whole))
		if err != nil {
			return
		}
		for ctx.Err() == nil {
			line, err := r.Next()
			if err != nil {
				return
			}
			entry, _ := line.Entry()
			if !yield(entry) {
				return
			}
		}
	}
}
