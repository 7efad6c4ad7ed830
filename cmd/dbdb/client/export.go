package client

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"

	"dbdb/cmd/dbdb/cli"
	dbdb "dbdb/httpapi/client"
	"dbdb/kvstore/api"
)

// exportKeys writes a backup to standard output, or to the file of --to.
func exportKeys(ctx context.Context, c *client) error {
	if c.stale && !c.force {
		if err := c.checkLogApplied(ctx); err != nil {
			return err
		}
	}
	if c.to == "" || c.to == "-" {
		return c.exportTo(ctx, c.Out)
	}
	return replaceFile(c.to, func(f *os.File) error {
		err := c.exportTo(ctx, f)
		if err != nil || c.force {
			return err
		}
		if err := checkReplacement(c.to, f); err != nil {
			return fmt.Errorf("%s was not replaced: %w. Export to another file, or add --force", c.to, err)
		}
		return nil
	})
}

// checkLogApplied rejects a node that restarted without a quorum: it has only its last snapshot in memory.
func (c *client) checkLogApplied(ctx context.Context) error {
	resp, err := c.do(ctx, http.MethodGet, "/v1/status", nil)
	var st api.StatusReply
	if err != nil || json.Unmarshal(resp.Body, &st) != nil {
		return err
	}
	if st.Leader == "" && st.AppliedIndex == st.SnapshotIndex && st.LastIndex > st.AppliedIndex {
		return fmt.Errorf("nothing was exported: %s cannot apply its log without a quorum. Start the other nodes, or stop it and run dbdb recover; "+
			"--force exports its last snapshot, if it has one", st.Name)
	}
	return c.bind(st.Cluster)
}

// exportTo writes all keys as they are at one index, and then the marker.
func (c *client) exportTo(ctx context.Context, w io.Writer) error {
	out := bufio.NewWriterSize(w, 64<<10)
	count := c.counter("exported")
	if isTerminal(w) { // the counter would garble the keys
		count.out = nil
	}
	backup := &backupWriter{out: out, count: count, prefix: c.prefix(), stale: c.stale}
	err := c.scan(ctx, backup)
	err = cmp.Or(err, out.Flush())
	switch {
	case err != nil:
		return c.explainExport(err)
	case backup.prefix == "" || count.keys > 0:
		count.end()
		return nil
	case backup.skippedTTL:
		return cli.Exit(exitNotFound, "every key that begins with %q has a TTL, and such keys are not exported", backup.prefix)
	}
	// The user may have meant the prefix as the name of a file.
	return cli.Exit(exitNotFound, "no key begins with %q; --to names a file", backup.prefix)
}

// scan passes the lines of one prefix scan to the backup. It fails unless the last line is a marker.
func (c *client) scan(ctx context.Context, backup *backupWriter) error {
	query := url.Values{"prefix": {backup.prefix}}
	if c.stale {
		query.Set("consistency", "stale")
	}
	complete := false
	err := c.eachLine(ctx, "/v1/kv?"+query.Encode(), func(line []byte) error {
		complete = bytes.HasPrefix(line, []byte(`{"index":`))
		if !complete {
			return backup.writeEntry(line)
		}
		var marker struct{ Since string }
		_ = json.Unmarshal(line, &marker) // a damaged marker names no cluster
		if err := c.bind(marker.Since); err != nil {
			return err
		}
		return backup.writeMarker(line)
	})
	if err == nil && !complete {
		return errors.New("the response was truncated")
	}
	return err
}

// explainExport says whether a failed export may have written keys.
func (c *client) explainExport(err error) error {
	e, ok := errors.AsType[*dbdb.Error](err)
	isUnavailable := ok && e.Code != "" && e.Status == http.StatusServiceUnavailable
	switch {
	case isUnavailable && !c.stale:
		return fmt.Errorf("nothing was exported: %w\nWithout a quorum, --stale exports this node's copy, which may lack recent writes", err)
	case isDenied(err):
		return fmt.Errorf("nothing was exported: %w", err)
	}
	return fmt.Errorf("the export is incomplete: %w", err)
}

// eachLine streams a response, which may be larger than memory.
func (c *client) eachLine(ctx context.Context, path string, use func(line []byte) error) error {
	body, err := c.db.Open(ctx, path)
	if err != nil {
		return c.explain(err)
	}
	defer body.Close()
	for in := bufio.NewReaderSize(body, 64<<10); ; {
		line, err := in.ReadBytes('\n')
		if err == nil {
			err = use(line)
		}
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
	}
}

// checkReplacement protects the backup at path from the export of a lagging node, another prefix, or a cluster
// that lost its data. A cluster restored from that backup has all its keys, so scheduled exports keep working.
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
	case oldCluster == "": // it may be a compressed or truncated backup
		keys := 0
		size, _ := old.Seek(0, io.SeekEnd)
		err := eachKey(export, func(string) { keys++ })
		if err != nil || keys > 0 || size == 0 {
			return err
		}
		return errors.New("this export has no keys")
	}
	lost := map[string]bool{}
	err = cmp.Or(eachKey(old, func(key string) { lost[key] = true }), eachKey(export, func(key string) { delete(lost, key) }))
	if err == nil && len(lost) > 0 {
		return fmt.Errorf("it is a backup of cluster %s, and this export of cluster %s lacks %d of its keys", oldCluster, newCluster, len(lost))
	}
	return err
}

var (
	sincePattern  = regexp.MustCompile(`"since":\s*"(\w+)-(\d+)"`)
	prefixPattern = regexp.MustCompile(`"prefix":\s*"((?:\\.|[^"\\])*)"`)
)

// backupOrigin finds the marker without reading the whole file. The cluster ID is "" if there is none.
func backupOrigin(f *os.File) (clusterID string, index uint64, prefix string) {
	tail := make([]byte, 8<<10) // fits a marker with the longest prefix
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

// replaceFile replaces a file atomically, so that a failed export leaves the last good backup.
func replaceFile(path string, write func(*os.File) error) error {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	old, _ := os.Stat(path) // It is nil if there is no file to replace.
	if old != nil && !old.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file", path)
	}
	dir := filepath.Dir(path)
	f, err := os.CreateTemp(dir, filepath.Base(path)+".*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) // after the Rename, there is none
	err = cmp.Or(write(f), copyPermissions(f, old), f.Sync(), f.Close())
	if err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	if d, err := os.Open(dir); err == nil {
		_ = d.Sync() // not every network file system can; if it is lost, the old file is there again
		d.Close()
	}
	return nil
}

// copyPermissions gives a file the group, mode and owner of the file that it replaces, if there is one.
// Only root may choose any owner and group, so a failure to keep those must not cost the backup.
func copyPermissions(f *os.File, old fs.FileInfo) error {
	if old == nil {
		return nil
	}
	const unchanged = -1
	ids := old.Sys().(*syscall.Stat_t)
	_ = f.Chown(unchanged, int(ids.Gid)) // Members of the group may do this too.
	err := f.Chmod(old.Mode())
	_ = f.Chown(int(ids.Uid), unchanged) // This comes last, because Chmod may be denied on the file of another user.
	return err
}
