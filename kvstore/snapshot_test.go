package kvstore

import (
	"bytes"
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/iotest"

	"dbdb/raft"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

var update = flag.Bool("update", false, "write the golden file anew")

// written returns a snapshot as bytes.
func written(t require.TestingT, state io.WriterTo) []byte {
	var buf bytes.Buffer
	n, err := state.WriteTo(&buf)
	require.NoError(t, err)
	require.EqualValues(t, buf.Len(), n)
	return buf.Bytes()
}

// restored returns a store with the state of a snapshot.
func restored(t require.TestingT, snapshot []byte) *Store {
	s := New()
	install, err := s.Restore(bytes.NewReader(snapshot))
	require.NoError(t, err)
	install()
	return s
}

// sample is a small store: three keys, one of them overwritten and one empty, and a session.
func sample(t require.TestingT) *Store {
	s := New()
	for i, o := range []Operation{
		{Op: Set, Key: []byte("x"), Value: []byte("22")},
		{Op: Set, Key: []byte("empty"), Value: nil},
		{Op: Set, Key: []byte("gone"), Value: []byte("1")},
		{Op: Set, Key: []byte("x"), Value: []byte("23")},
		{Op: Set, Key: []byte("☃"), Value: []byte{0, 0xff}},
		{Op: Del, Key: []byte("gone")},
	} {
		cmd, err := Encode(one(o))
		require.NoError(t, err)
		s.Apply(raft.Index(i+2), cmd)
	}
	s.Apply(8, OpenSession())
	write(t, s, 8, 0, 1, Operation{Op: Set, Key: []byte("x"), Value: []byte("24"), Conditional: true, If: 5})
	write(t, s, 8, 2, 7, Operation{Op: Check, Key: []byte("x"), Conditional: true, If: 5})
	return s
}

// goldenBytes reads a file that hex.Dump wrote.
func goldenBytes(t require.TestingT, name string) (data []byte) {
	dump, err := os.ReadFile(name)
	require.NoError(t, err)
	for line := range strings.Lines(string(dump)) {
		if len(line) < 60 {
			break
		}
		b, err := hex.DecodeString(strings.ReplaceAll(line[10:58], " ", ""))
		require.NoError(t, err)
		data = append(data, b...)
	}
	return data
}

// Running clusters have such files, too.
func TestSnapshotOfFormat1Restores(t *testing.T) {
	s := restored(t, goldenBytes(t, "testdata/snapshot-1.hex"))
	assert.Equal(t, map[string]entry{"empty": {"", 3}, "x": {"23", 5}, "☃": {"\x00\xff", 6}}, entriesOf(s))
	assert.Empty(t, s.sessions)
	assert.Equal(t, raft.Index(7), s.applied)
}

func TestSnapshotHasBytesOfGoldenFile(t *testing.T) {
	const golden = "testdata/snapshot-2.hex"
	got := hex.Dump(written(t, sample(t).Snapshot()))
	if *update {
		require.NoError(t, os.WriteFile(golden, []byte(got), 0o644))
	}
	want, err := os.ReadFile(golden)
	require.NoError(t, err)
	assert.Equal(t, string(want), got,
		"running clusters have such files: add a snapshot format and a file for it, then run go test ./kvstore -run Golden -update")
}

func TestSnapshotHasTheTTLs(t *testing.T) {
	s := sample(t)
	applied(t, s, Operation{Op: Set, Key: []byte("y"), Value: []byte("1"), TTL: 30})
	snapshot := written(t, s.Snapshot())
	assert.EqualValues(t, ttlSnapshotFormat, snapshot[0])
	r := restored(t, snapshot)
	e, _ := r.Entry("y")
	assert.Equal(t, Entry{"y", "1", s.applied, 30}, e)
	assert.Equal(t, s.Hash(), r.Hash())

	applied(t, s, Operation{Op: Set, Key: []byte("y"), Value: []byte("1"), TTL: 31})
	applied(t, r, Operation{Op: Set, Key: []byte("y"), Value: []byte("1"), TTL: 30})
	assert.NotEqual(t, s.Hash(), r.Hash(), "replicas that differ in a ttl")
	applied(t, s, Operation{Op: Del, Key: []byte("y")})
	assert.EqualValues(t, snapshotFormat, written(t, s.Snapshot())[0], "an earlier version can read it again")
}

func TestRestoredStoreIsTheWrittenOne(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := New()
		for i := raft.Index(1); i <= raft.Index(rapid.IntRange(0, 200).Draw(t, "commands")); i++ {
			op := rapid.SampledFrom([]Op{Set, Set, Set, Del}).Draw(t, "op")
			value := ""
			if op == Set {
				value = rapid.String().Draw(t, "value")
			}
			s.Apply(i, command(t, op, rapid.StringMatching(`[a-d]{1,4}`).Draw(t, "key"), value))
		}
		snapshot := written(t, s.Snapshot())
		r := restored(t, snapshot)
		require.Equal(t, s.Hash(), r.Hash())
		require.Equal(t, s.Len(), r.Len())
		require.Equal(t, s.Bytes(), r.Bytes())
		require.Equal(t, snapshot, written(t, r.Snapshot()), "one state, one encoding")

		for range 50 {
			cmd := command(t, Set, rapid.StringMatching(`[a-d]{1,4}`).Draw(t, "later key"), "later")
			s.Apply(s.applied+1, cmd)
			r.Apply(r.applied+1, cmd)
		}
		require.Equal(t, s.Hash(), r.Hash())
	})
}

func TestSnapshotBytesCountsSessionsAndResults(t *testing.T) {
	s := New()
	s.Apply(1, OpenSession())
	for slot := range MaxSlots {
		command, err := Encode(Command{
			Session: 1, Slot: slot, Seq: 1, Operations: []Operation{{Op: Set, Key: []byte("x")}},
			Idempotency: Idempotency{ID: RequestID{byte(slot), byte(slot >> 8)}, Window: MaxSlots},
		})
		require.NoError(t, err)
		s.Apply(raft.Index(2+slot), command)
	}
	require.Len(t, s.results.records, MaxSlots)
	require.InEpsilon(t, len(written(t, s.Snapshot())), s.SnapshotBytes(), 0.01)
}

func TestLargestCommandFitsIntoSnapshot(t *testing.T) {
	s := New()
	for i := range raft.Index(3) {
		key := strings.Repeat("k", MaxKeyBytes-1) + fmt.Sprint(uint64(i))
		s.Apply(i+1, command(t, Set, key, strings.Repeat("v", MaxValueBytes)))
	}
	assert.Equal(t, s.Hash(), restored(t, written(t, s.Snapshot())).Hash())
}

// Otherwise commands after the snapshot's index would be applied twice (dragonboat 7d5dc73).
func TestSnapshotHasNoCommandsFromWhileItIsWritten(t *testing.T) {
	s := New()
	key := func(i raft.Index) string { return fmt.Sprintf("key%d", i*7919%5000) }
	const before = raft.Index(5000)
	for i := raft.Index(1); i <= before; i++ {
		s.Apply(i, command(t, Set, key(i), "old"))
	}
	want, state := s.Hash(), s.Snapshot()
	first := written(t, state)

	var buf bytes.Buffer
	writing, changed := make(chan struct{}), make(chan struct{})
	var writer sync.WaitGroup
	writer.Go(func() {
		_, err := state.WriteTo(writerFunc(func(p []byte) (int, error) {
			select {
			case <-writing:
			default:
				close(writing)
				<-changed // or WriteTo might end before the first change
			}
			return buf.Write(p)
		}))
		assert.NoError(t, err)
	})
	<-writing
	for i := before + 1; i <= 3*before; i++ {
		if i == 2*before {
			close(changed) // the other changes are concurrent
		}
		op, value := Set, "new"
		if i%3 == 0 {
			op, value = Del, ""
		}
		s.Apply(i, command(t, op, key(i/2), value))
	}
	writer.Wait()
	assert.Equal(t, first, buf.Bytes())
	assert.Equal(t, want, restored(t, buf.Bytes()).Hash())
	assert.NotEqual(t, want, s.Hash())
}

type writerFunc func(p []byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

func TestSnapshotsAndReadersRunTogether(t *testing.T) {
	s := sample(t)
	var beside sync.WaitGroup
	for range 4 {
		beside.Go(func() {
			for range 100 {
				s.Get("x")
				assert.Equal(t, s.Hash(), restored(t, written(t, s.Snapshot())).Hash())
			}
		})
	}
	beside.Wait()
}

func TestWriteToReturnsErrorOfWriter(t *testing.T) {
	s := New()
	for i := range raft.Index(1000) {
		s.Apply(i+1, command(t, Set, fmt.Sprintf("key%d", i), strings.Repeat("v", 1000)))
	}
	full := errors.New("no space left on device")
	left := 100_000
	n, err := s.Snapshot().WriteTo(writerFunc(func(p []byte) (int, error) {
		if len(p) > left {
			return left, full
		}
		left -= len(p)
		return len(p), nil
	}))
	assert.ErrorIs(t, err, full)
	assert.EqualValues(t, 100_000, n)
}

func TestCutOffSnapshotIsRefused(t *testing.T) {
	snapshot := written(t, sample(t).Snapshot())
	for n := range snapshot {
		_, err := New().Restore(bytes.NewReader(snapshot[:n]))
		assert.ErrorIs(t, err, ErrMalformedSnapshot, "%d bytes", n)
	}
}

// malformedSnapshots are bytes that WriteTo does not write, with the reason in their error.
var malformedSnapshots = func() map[string]struct{ bytes, want string } {
	const begin = "\x02\x00\x00\x00\x00\x00\x00\x00\x09"
	const start = begin + "\x00"
	session := func(id, slots byte, rest string) string {
		return string([]byte{0, 0, 0, 0, 0, 0, 0, id, 0, slots}) + rest
	}
	slot := func(seq, outcome, index byte) string {
		return string([]byte{0, 0, 0, 0, 0, 0, 0, seq, outcome, 0, 0, 0, 0, 0, 0, 0, index, 0, 0, 0, 0})
	}
	entry := func(keyLen, valueLen, index byte, text string) string {
		return string([]byte{0, keyLen, 0, 0, 0, valueLen, 0, 0, 0, 0, 0, 0, 0, index}) + text
	}
	expiring := func(ttl byte, key string) string {
		return "\x00\x01\x80" + entry(1, 0, 1, "")[3:] + string([]byte{0, 0, 0, ttl}) + key
	}
	end := func(n byte) string { return entry(0, 0, n, "") }
	return map[string]struct{ bytes, want string }{
		"no format":                   {"\x00the past", "format 0"},
		"too many sessions":           {begin + "\x41", "65 sessions"},
		"a session of no entry":       {begin + "\x01" + session(0, 0, ""), "session 0 with 0 slots"},
		"a later session":             {begin + "\x01" + session(10, 0, ""), "session 10 with 0 slots in a state of index 9"},
		"a session twice":             {begin + "\x02" + session(7, 0, "") + session(7, 0, ""), "session 7 with 0 slots"},
		"a result of no request":      {begin + "\x01" + session(7, 1, slot(0, 0, 8)), "a request 0 with the result {0 false 8 0}"},
		"a later result":              {begin + "\x01" + session(7, 1, slot(1, 0, 10)), "in a state of index 9"},
		"a result that is not stored": {begin + "\x01" + session(7, 1, slot(1, 2, 0)), "a request 1 with the result {2 false 0 0}"},

		"bytes after it":              {start + end(0) + "x", "trailing bytes"},
		"a wrong count":               {start + entry(1, 1, 3, "a1") + end(2), "it ends with 2 keys and 0 bytes, after 1 keys"},
		"a value's length at the end": {start + entry(0, 1, 0, ""), "it ends with 0 keys and 1 bytes, after 0 keys"},
		"keys out of order":           {start + entry(1, 0, 3, "b") + entry(1, 0, 4, "a") + end(2), `key "a" after "b"`},
		"a key twice":                 {start + entry(1, 0, 3, "a") + entry(1, 0, 4, "a") + end(2), `key "a" after "a"`},
		"no index":                    {start + entry(1, 0, 0, "a") + end(1), "set at index 0"},
		"a later index":               {start + entry(1, 0, 10, "a") + end(1), "set at index 10 in a state of index 9"},
		"a long key":                  {start + "\x04\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01", "a key of 1025 bytes"},
		"a long value":                {start + "\x00\x01\x00\x10\x00\x01\x00\x00\x00\x00\x00\x00\x00\x01", "a value of 1048577"},
		"a false length":              {start + entry(1, 9, 1, "a"), "truncated in an entry"},

		"a ttl in format 2":   {start + expiring(30, "a") + end(1), "format 2 with 1 keys that have a ttl"},
		"format 3 without it": {"\x03" + start[1:] + end(0), "format 3 with 0 keys that have a ttl"},
		"a ttl of 0":          {"\x03" + start[1:] + expiring(0, "a") + end(1), "a ttl of 0 s"},
		"a ttl at the end":    {"\x03" + start[1:] + "\x00\x00\x80" + end(0)[3:], "it ends with 0 keys"},
	}
}()

func TestMalformedSnapshotIsRefusedWithReason(t *testing.T) {
	for name, tc := range malformedSnapshots {
		_, err := New().Restore(strings.NewReader(tc.bytes))
		assert.ErrorIs(t, err, ErrMalformedSnapshot, name)
		assert.ErrorContains(t, err, tc.want, name)
	}
}

func TestLaterFormatsNeedANewerVersion(t *testing.T) {
	_, err := New().Restore(strings.NewReader("\x05the future"))
	assert.ErrorIs(t, err, raft.ErrNewerVersion)
	assert.NotErrorIs(t, err, ErrMalformedSnapshot)
	assert.ErrorContains(t, err, "the snapshot has format 5, and this dbdb reads formats up to 4")

	assert.Regexp(t, `^a newer version is needed.* command .*format 5.* up to 4`, New().Check([]byte("\x05the future")))
	for _, old := range []string{"", "\x00", "\x01damaged", "\x02damaged", "\x03damaged", "\x04damaged"} { // they change nothing
		assert.NoError(t, New().Check([]byte(old)))
	}
}

// A damaged file is no malformed snapshot.
func TestRestoreReturnsErrorOfReader(t *testing.T) {
	snapshot := written(t, sample(t).Snapshot())
	damage := errors.New("wrong checksum")
	for n := range len(snapshot) + 1 {
		_, err := New().Restore(io.MultiReader(bytes.NewReader(snapshot[:n]), iotest.ErrReader(damage)))
		assert.ErrorIs(t, err, damage, "after %d bytes", n)
		assert.NotErrorIs(t, err, ErrMalformedSnapshot)
	}
}

func TestRestoredStoreFreesOverwrittenValues(t *testing.T) {
	const keys, size = 2000, 4 << 10
	s := New()
	for i := range raft.Index(keys) {
		s.Apply(i+1, command(t, Set, fmt.Sprintf("key%04d", i), strings.Repeat("v", size)))
	}
	snapshot := written(t, s.Snapshot())
	s = restored(t, snapshot)
	before := heapInUse()
	for i := range raft.Index(keys) {
		s.Apply(keys+i+1, command(t, Set, fmt.Sprintf("key%04d", i), ""))
	}
	freed := before - heapInUse()
	assert.Greater(t, freed, int64(keys*size*9/10))
	runtime.KeepAlive(snapshot)
	runtime.KeepAlive(s)
}

// heapInUse returns the size of the live heap.
func heapInUse() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// million is a store of a million keys of 10 bytes with values of 32.
func million(b *testing.B) *Store {
	s := New()
	for i := range raft.Index(1_000_000) {
		s.Apply(i+1, command(b, Set, fmt.Sprintf("key%07d", uint64(i)*7919%1_000_000), strings.Repeat("v", 32)))
	}
	return s
}

func BenchmarkSnapshotOfAMillionKeys(b *testing.B) {
	s := million(b)
	b.ReportAllocs()
	for b.Loop() {
		n, err := s.Snapshot().WriteTo(io.Discard)
		require.NoError(b, err)
		b.SetBytes(n)
	}
}

func BenchmarkRestoreOfAMillionKeys(b *testing.B) {
	snapshot := written(b, million(b).Snapshot())
	before := heapInUse()
	var s *Store
	b.ReportAllocs()
	b.SetBytes(int64(len(snapshot)))
	for b.Loop() {
		s = New()
		install, err := s.Restore(bytes.NewReader(snapshot))
		require.NoError(b, err)
		install()
	}
	b.ReportMetric(float64(heapInUse()-before)/1e6, "kept-B/key")
	runtime.KeepAlive(s)
	runtime.KeepAlive(snapshot)
}
