package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file opens the data and the backups that earlier releases have written.
//
// Each archive in testdata is the data directory of a node, with a snapshot, a log after it, odd keys and a member
// that was removed. It is named after its format and the commit that wrote it.

const (
	archiveAtVersion6 = "format2-eae7478"

	// These archives also remember keyed writes, and have a backup.
	archiveOf0_4  = "format4-a367d89"
	archiveOf1_13 = "format4-dcef8f1a"
	archiveOf1_14 = "format4-9a751a92"
	archiveOf1_15 = "format4-ce7f3040"
)

func TestDataOfEarlierVersionsOpensWhole(t *testing.T) {
	t.Parallel()
	for _, name := range allArchives(t) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startFromArchive(t, name)
			assert.JSONEq(t, archivedContents(t, name), contents(t, s))
		})
	}
}

func TestDataOfEarlierVersionsDeduplicatesARetry(t *testing.T) {
	t.Parallel()
	for _, name := range allArchives(t) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startFromArchive(t, name)
			first, body := createWithIdempotencyKey(t, s, "retried")
			require.Equal(t, http.StatusOK, first.StatusCode, body)

			retry, body := createWithIdempotencyKey(t, s, "retried")

			require.Equal(t, http.StatusOK, retry.StatusCode, body)
			assert.Equal(t, "replayed", retry.Header.Get("Dbdb-Idempotency"))
			assert.Equal(t, first.Header.Get("Dbdb-Index"), retry.Header.Get("Dbdb-Index"))
		})
	}
}

func TestStoredClusterVersionBelow9CountsAs9(t *testing.T) {
	t.Parallel()

	s := startFromArchive(t, archiveAtVersion6)

	assert.EqualValues(t, 9, s.status().ClusterVersion)
}

// One keyed write is in the archive's snapshot, and the other is in the WAL after the snapshot. Both writes
// create their key, so applying either one again would fail its condition.
func TestKeyedWritesOfAnEarlierVersionAreReplayed(t *testing.T) {
	t.Parallel()
	for name, firstIndexes := range map[string]map[string]string{
		archiveOf0_4:  {"keyed-before": "112", "keyed-after": "138"},
		archiveOf1_13: {"keyed-before": "12", "keyed-after": "134"},
		archiveOf1_14: {"keyed-before": "12", "keyed-after": "124"},
		archiveOf1_15: {"keyed-before": "10", "keyed-after": "21"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startFromArchive(t, name)
			for key, firstIndex := range firstIndexes {
				resp, body := createWithIdempotencyKey(t, s, key)
				require.Equal(t, http.StatusOK, resp.StatusCode, body)
				assert.Equal(t, "replayed", resp.Header.Get("Dbdb-Idempotency"), key)
				assert.Equal(t, firstIndex, resp.Header.Get("Dbdb-Index"), key)
			}
			assert.JSONEq(t, archivedContents(t, name), contents(t, s))
		})
	}
}

// createWithIdempotencyKey creates a key as the keyed writes of the archives did. It retries while the server is
// unavailable, which happens on a slow machine.
func createWithIdempotencyKey(t *testing.T, s *server, key string) (resp *http.Response, body string) {
	write := fmt.Sprintf(`{"op":"set","key":%q,"value":"once","if":0}`, key)
	testkit.Eventually(t, "the server decides the write", func() bool {
		req, err := http.NewRequestWithContext(t.Context(), "POST", "http://"+s.address()+"/apply", strings.NewReader(write))
		require.NoError(t, err)
		req.Header.Set("Idempotency-Key", key)
		resp, err = http.DefaultClient.Do(req)
		require.NoError(t, err)
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		body = string(text)
		return resp.StatusCode != http.StatusServiceUnavailable && resp.StatusCode != http.StatusGatewayTimeout
	})
	return resp, body
}

// An import assigns new indexes, so the test compares only keys and values.
func TestBackupOfAnEarlierVersionImportsWhole(t *testing.T) {
	t.Parallel()
	for name, backup := range map[string]struct {
		prefix string
		keys   int
		flags  []string
	}{
		archiveOf0_4:  {prefix: "k", keys: 100, flags: []string{"--exact"}},
		archiveOf1_13: {prefix: "", keys: 116, flags: []string{"--exact", "--copy"}},
		archiveOf1_14: {prefix: "", keys: 114, flags: []string{"--exact", "--copy"}},
		archiveOf1_15: {prefix: "", keys: 10, flags: []string{"--exact", "--copy"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			servers := []*server{newSingleNode(t)}
			startAll(servers)

			code, out := cli(t, binary, servers, slices.Concat([]string{"import", "testdata/" + name + ".jsonl"}, backup.flags)...)

			require.Zero(t, code, out)
			want := valueHashes(t, archivedContents(t, name), backup.prefix)
			require.Len(t, want, backup.keys)
			assert.Equal(t, want, valueHashes(t, contents(t, servers[0]), ""))
		})
	}
}

func TestBackupOfAnEarlierVersionBecomesACluster(t *testing.T) {
	t.Parallel()

	s := startFromBackup(t, archiveOf1_13)

	assert.Equal(t, valueHashes(t, archivedContents(t, archiveOf1_13), ""), valueHashes(t, contents(t, s), ""))
}

func TestRestoreOfAnEarlierVersionKeepsIndexesAndTTLs(t *testing.T) {
	t.Parallel()
	for _, name := range []string{archiveOf1_14, archiveOf1_15} {
		t.Run(name, func(t *testing.T) {
			s := startFromBackup(t, name)
			assert.JSONEq(t, archivedContents(t, name), contents(t, s))
		})
	}
}

// valueHashes returns the hash of each value under a prefix, from a list in the format of contents. It leaves out the
// keys that have a TTL, because an import skips them, and older backups lack them.
func valueHashes(t *testing.T, list, prefix string) map[string]string {
	var rows [][]any
	require.NoError(t, json.Unmarshal([]byte(list), &rows))
	hashes := map[string]string{}
	for _, row := range rows {
		key, hash := row[0].(string), row[1].(string)
		hasTTL := len(row) > 3
		if strings.HasPrefix(key, prefix) && !hasTTL {
			hashes[key] = hash
		}
	}
	return hashes
}

// allArchives returns the names of the archives in testdata.
func allArchives(t *testing.T) (names []string) {
	archives, err := filepath.Glob("testdata/format*.tar.gz")
	require.NoError(t, err)
	require.NotEmpty(t, archives)
	for _, archive := range archives {
		names = append(names, strings.TrimSuffix(filepath.Base(archive), ".tar.gz"))
	}
	return names
}

// startFromArchive starts a single-node cluster on the data directory in an archive.
func startFromArchive(t *testing.T, name string) *server {
	s := newSingleNode(t)
	s.unpack(name)
	s.start()
	s.ready()
	return s
}

// startFromBackup restores the backup of an archive, and starts it as a single-node cluster.
func startFromBackup(t *testing.T, name string) *server {
	s := newSingleNode(t)
	shell(t, binary, "recover", "--from", "testdata/"+name+".jsonl", "--node-id", s.name, "--data-dir", s.data(), "--yes")
	s.start()
	s.ready()
	return s
}

// unpack gives node1 the data directory in testdata/NAME.tar.gz.
func (s *server) unpack(name string) {
	data := filepath.Join(s.dir, "data")
	require.NoError(s.t, os.MkdirAll(data, 0o700))
	shell(s.t, "tar", "xzf", "testdata/"+name+".tar.gz", "-C", data)
}

// archivedContents returns what contents returned when the archive was made.
func archivedContents(t *testing.T, name string) string {
	return testkit.ReadFile(t, "testdata/"+name+".json")
}
