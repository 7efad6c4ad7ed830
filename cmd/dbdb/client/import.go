package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"unicode/utf8"

	"dbdb/cmd/dbdb/cli"
	dbdb "dbdb/httpapi/client"

	"golang.org/x/sync/errgroup"
)

const (
	// importBytes is how large a request becomes. Larger ones are hardly faster, and the log cannot
	// split them.
	importBytes = 100 << 10
	// importRequests is how many are in flight.
	importRequests = 4
	// importKeys is after how many keys all requests must be answered, which bounds importer.keys.
	importKeys = 100_000
)

// importer stores keys with several requests at a time.
type importer struct {
	*client
	count    *counter
	requests *errgroup.Group
	failed   context.Context // ends when a request fails
	list     []byte          // the operations of the next request
	first    int             // its first line
	size     int             // how many keys it has
	keys     map[string]bool // since the last wait
	isExport bool            // lists that people write have no indexes
	all      map[string]bool // for --exact: every key in the file

	skipped, firstSkipped int // how many lines have a TTL, and the first of them
}

// importAll stores the keys of a backup, or of a hand-written list.
func importAll(ctx context.Context, c *client) error {
	if c.force && !c.exact {
		return cli.Misuse("usage: dbdb import --exact --force [<file>]", "--force needs --exact")
	}
	if len(c.words) > 0 && c.words[0] != "-" {
		f, err := os.Open(c.words[0])
		if err != nil {
			return err
		}
		defer f.Close()
		c.In = f
	}
	index, err := c.clusterIndex(ctx) // a wrong address must fail before any input is read
	if err != nil {
		return err
	}
	i := &importer{client: c, count: c.counter("imported"), all: map[string]bool{}}
	last, err := i.store(ctx)
	if err != nil {
		return err
	}
	i.warn(last, index)
	if i.isExport && !last.endsBackup() {
		return errors.New("the backup is incomplete: it lacks the last line that dbdb export prints. The keys it contains were stored")
	}
	if c.exact {
		return i.deleteOthers(ctx, last)
	}
	return nil
}

// warn reports skipped keys, and a backup that is ahead of the cluster's index.
func (i *importer) warn(last backupLine, index uint64) {
	if i.skipped > 0 {
		fmt.Fprintf(i.Err, "dbdb: keys with a TTL are not imported: skipped %d, starting at line %d\n", i.skipped, i.firstSkipped)
	}
	if last.Index != nil && uint64(*last.Index) > index {
		fmt.Fprintf(i.Err, "dbdb: the backup's index (%d) is ahead of the cluster's (%d), so indexes and fencing tokens may repeat. "+
			"To avoid that, restore into a new cluster whose nodes are first started with --advance-index\n", *last.Index, index)
	}
}

// deleteOthers deletes the keys that the backup lacks, if its last line shows that the backup is intact.
func (i *importer) deleteOthers(ctx context.Context, last backupLine) error {
	if !last.endsBackup() {
		return errors.New("nothing was deleted: --exact needs the last line that dbdb export prints")
	}
	if err := last.verify(i.all, i.force); err != nil {
		return fmt.Errorf("the keys were stored, but nothing was deleted: %w", err)
	}
	if last.KeyCount == nil {
		fmt.Fprintln(i.Err, "dbdb: this older backup has no key count, so missing or renamed lines cannot be detected")
	}
	return i.deleteExcept(ctx, *last.Prefix, i.all)
}

// clusterIndex returns the applied index. A linearizable read first lets a follower catch up; its marker would
// not do, as that has index 0 until the first write. That read also binds the import to its cluster.
func (c *client) clusterIndex(ctx context.Context) (uint64, error) {
	if _, _, err := c.readPage(ctx, "/v1/kv?limit=1&values=false"); err != nil { // any token may send this
		return 0, err
	}
	var status struct{ AppliedIndex uint64 }
	resp, err := c.do(ctx, http.MethodGet, "/v1/status", nil)
	if err == nil && json.Unmarshal(resp.Body, &status) != nil {
		err = notDbdb(resp)
	}
	return status.AppliedIndex, err
}

// store stores the keys of the input and returns its last line.
func (i *importer) store(ctx context.Context) (last backupLine, err error) {
	i.begin(ctx)
	in, err := newValues(i.input(ctx, "JSON lines"))
	if err != nil {
		return last, err
	}
	for err == nil && i.failed.Err() == nil {
		var l backupLine
		err = in.next(&l)
		if err != nil || !l.dropNulls() {
			continue
		}
		last = l
		err = l.checkForeign(in.inList)
		if err == nil && !l.isMarker() {
			err = i.addLine(ctx, in.line, l)
		}
	}
	if err == io.EOF {
		err = nil
	}
	i.send(in.line)
	err = cmp.Or(i.requests.Wait(), err, ctx.Err())
	switch {
	case err != nil && i.first == 0:
		return last, fmt.Errorf("%w\n"+`Nothing was stored. The expected format is one JSON object per key: {"key":"app/port","value":"5432"}`, err)
	case err != nil:
		return last, fmt.Errorf("%w. Other lines may be stored already; import can be repeated", err)
	case in.line == 0:
		return last, errors.New("nothing was stored: the input is empty")
	}
	i.count.end()
	return last, nil
}

func (i *importer) begin(ctx context.Context) {
	i.keys = map[string]bool{}
	i.requests, i.failed = errgroup.WithContext(ctx)
	i.requests.SetLimit(importRequests)
}

// addLine adds a line to the next request.
func (i *importer) addLine(ctx context.Context, n int, l backupLine) error {
	var key string
	i.isExport = i.isExport || l.Index != nil
	if json.Unmarshal(l.Key, &key) != nil || (l.Value == nil && l.Base64 == nil) {
		return errNoKey(n)
	}
	if !utf8.Valid(l.Key) || !utf8.Valid(l.Value) {
		return fmt.Errorf("line %d is not UTF-8: save the file as UTF-8", n)
	}
	if i.exact {
		i.all[key] = true
	}
	if l.TTL != nil && string(l.TTL) != "0" { // the key belongs to the client that renews it
		i.skipped++
		i.firstSkipped = cmp.Or(i.firstSkipped, n)
		return nil
	}
	fields, _ := json.Marshal(l.rawEntry) // all of it was valid JSON
	operation := append([]byte(`{"op":"set",`), fields[1:]...)
	if len(i.list)+len(operation) > importBytes {
		i.send(n - 1)
	}
	// Requests overtake each other, and the last line of a key counts.
	if i.keys[key] || len(i.keys) == importKeys {
		i.send(n - 1)
		if err := i.requests.Wait(); err != nil {
			return err
		}
		i.begin(ctx)
	}
	i.keys[key] = true
	if len(i.list) == 0 {
		i.first = n
	}
	i.size++
	i.list = append(append(i.list, ','), operation...)
	return nil
}

// send sends the operations up to a line.
func (i *importer) send(last int) {
	if len(i.list) == 0 {
		return
	}
	first, size, list, ctx := i.first, i.size, i.list, i.failed
	i.size, i.list = 0, nil
	i.requests.Go(func() error {
		list[0] = '['
		request := dbdb.Request{Method: http.MethodPost, Path: "/apply", Body: append(list, ']'), Idempotent: true}
		if _, err := i.db.Do(ctx, i.bound(request)); err != nil {
			return fmt.Errorf("lines %d to %d: %w", first, last, i.explain(err))
		}
		i.count.add(size)
		return nil
	})
}
