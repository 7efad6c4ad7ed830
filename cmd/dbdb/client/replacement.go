package client

import (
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

// checkReplacement returns an error if replacing the backup at path could lose data: the export may come from a
// lagging node, another prefix, or a cluster that lost its data. Another cluster's export is accepted if it has all
// the backup's keys, so that scheduled exports keep working after a restore.
func checkReplacement(path string, export *os.File) error {
	old, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer old.Close()
	oldCluster, oldIndex, oldPrefix := backupOrigin(old)
	newCluster, newIndex, newPrefix := backupOrigin(export)
	switch {
	case oldCluster == newCluster && oldIndex > newIndex:
		return fmt.Errorf("it is newer (index %d) than this export (index %d)", oldIndex, newIndex)
	case oldCluster == newCluster && oldPrefix == newPrefix:
		return nil
	case oldCluster == "": // The old file has no marker, but it may be a compressed or truncated backup.
		keys := 0
		size, _ := old.Seek(0, io.SeekEnd)
		err := eachKey(export, func(string) { keys++ })
		if err != nil || keys > 0 || size == 0 {
			return err
		}
		return errors.New("this export has no keys")
	}
	lost := map[string]bool{}
	if err := eachKey(old, func(key string) { lost[key] = true }); err != nil {
		return err
	}
	err = eachKey(export, func(key string) { delete(lost, key) })
	if err == nil && len(lost) > 0 {
		return fmt.Errorf("it is a backup of cluster %s, and this export of cluster %s lacks %d of its keys", oldCluster, newCluster, len(lost))
	}
	return err
}

var (
	sincePattern  = regexp.MustCompile(`"since":\s*"(\w+)-(\d+)"`)
	prefixPattern = regexp.MustCompile(`"prefix":\s*"((?:\\.|[^"\\])*)"`)
)

// backupOrigin returns the fields of the marker at the end of a backup. The cluster ID is "" if there is no marker.
func backupOrigin(f *os.File) (clusterID string, index uint64, prefix string) {
	tail := make([]byte, 8<<10) // This is enough for a marker with the longest prefix.
	size, _ := f.Seek(0, io.SeekEnd)
	n, _ := f.ReadAt(tail, max(0, size-int64(len(tail))))
	for _, match := range sincePattern.FindAllStringSubmatch(string(tail[:n]), -1) {
		clusterID = match[1]
		index, _ = strconv.ParseUint(match[2], 10, 64)
	}
	if match := prefixPattern.FindSubmatch(tail[:n]); match != nil {
		prefix = string(match[1])
	}
	return clusterID, index, prefix
}

// eachKey visits the keys that an import of the file would store.
func eachKey(f *os.File, visit func(key string)) error {
	in, err := newValueReader(io.NewSectionReader(f, 0, math.MaxInt64))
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
