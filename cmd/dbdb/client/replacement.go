package client

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"regexp"
	"strconv"
)

// This file decides whether an export may replace an earlier backup.

// checkReplacement returns an error if replacing the backup at oldPath could lose data: the export may come from a
// lagging node, another prefix, or a cluster that lost its data. Another cluster's export is accepted if it has all
// the backup's keys, so that scheduled exports keep working after a restore.
func checkReplacement(oldPath, exportPath string) error {
	old, err := openBackup(oldPath)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer old.Close()
	export, err := openBackup(exportPath)
	if err != nil {
		return err
	}
	defer export.Close()

	switch {
	case old.cluster == export.cluster && old.index > export.index:
		return fmt.Errorf("it is newer (index %d) than this export (index %d)", old.index, export.index)
	case old.cluster == export.cluster && old.prefix == export.prefix:
		return nil
	case old.cluster == "": // The old file has no marker, but it may be a compressed or truncated backup.
		keys := 0
		err := export.eachKey(func(string) { keys++ })
		if err != nil || keys > 0 || old.size == 0 {
			return err
		}
		return errors.New("this export has no keys")
	}
	lost := map[string]bool{}
	if err := old.eachKey(func(key string) { lost[key] = true }); err != nil {
		return err
	}
	err = export.eachKey(func(key string) { delete(lost, key) })
	if err == nil && len(lost) > 0 {
		return fmt.Errorf("it is a backup of cluster %s, and this export of cluster %s lacks %d of its keys", old.cluster, export.cluster, len(lost))
	}
	return err
}

var (
	sincePattern  = regexp.MustCompile(`"since":\s*"(\w+)-(\d+)"`)
	prefixPattern = regexp.MustCompile(`"prefix":\s*("(?:\\.|[^"\\])*")`)
)

// backupFile is an open backup, with the fields of its marker.
type backupFile struct {
	*os.File
	size    int64
	cluster string // "" if there is no marker
	index   uint64
	prefix  string
}

// openBackup opens a backup for reading. The caller must close it.
func openBackup(path string) (*backupFile, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	b := &backupFile{File: f}
	if err := b.readMarker(); err != nil {
		f.Close()
		return nil, err
	}
	return b, nil
}

// readMarker reads the marker at the end of the file. A failed read is an error, because a good backup would
// otherwise count as a file without a marker, which almost any export may replace.
func (b *backupFile) readMarker() error {
	info, err := b.Stat()
	if err != nil {
		return err
	}
	b.size = info.Size()
	buf := make([]byte, 8<<10) // This is enough for a marker with the longest prefix.
	n, err := b.ReadAt(buf, max(0, b.size-int64(len(buf))))
	if err != nil && err != io.EOF {
		return err
	}
	tail := buf[:n]
	for _, match := range sincePattern.FindAllStringSubmatch(string(tail), -1) {
		b.cluster = match[1]
		b.index, _ = strconv.ParseUint(match[2], 10, 64)
	}
	if match := prefixPattern.FindSubmatch(tail); match != nil {
		// Releases differ in which characters they escape, so only decoded prefixes can be compared.
		if json.Unmarshal(match[1], &b.prefix) != nil {
			b.prefix = string(match[1]) // A damaged prefix must not count as the empty prefix.
		}
	}
	return nil
}

// eachKey visits the keys that an import of the file would store.
func (b *backupFile) eachKey(visit func(key string)) error {
	in, err := newValueReader(io.NewSectionReader(b, 0, math.MaxInt64))
	for err == nil {
		var r record
		err = in.next(&r)
		if r.Key != "" && r.TTL == 0 {
			visit(r.Key)
		}
	}
	if err == io.EOF {
		return nil
	}
	return err
}
