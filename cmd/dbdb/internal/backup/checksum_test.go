package backup

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// These lines have every field that the checksum covers. Stored backups must keep their checksum, so never update it.
const (
	scannedKeys = `{"key":"Zürich","value":"a,\"index\":1\n","index":8}
{"key":"binary","base64":"/wA=","index":7}
{"key":"lock","value":"","index":9,"ttl":60}
`
	checksumField = `,"checksum":823527473`
	checkedMarker = `{"index":12,"since":"3f2a61d0-12","prefix":"","keyCount":3,"keyChecksum":3901666228` + checksumField + "}\n"
	checkedBackup = scannedKeys + checkedMarker
)

// export returns the backup that a Writer makes of a scan.
func export(t *testing.T, prefix, keys, marker string) string {
	var out strings.Builder
	w := Writer{Out: &out, Prefix: prefix}
	for line := range strings.Lines(keys) {
		require.NoError(t, w.WriteKey([]byte(line)))
	}
	require.NoError(t, w.WriteMarker([]byte(marker+"\n")))
	return out.String()
}

func TestWriterAddsTheChecksum(t *testing.T) {
	backup := export(t, "", scannedKeys, `{"index":12,"since":"3f2a61d0-12"}`)

	assert.Equal(t, checkedBackup, backup)
}

func TestWriterRejectsALineThatNoNodeWrites(t *testing.T) {
	for _, line := range []string{
		`<html>`,
		`{"key":","value":","index":1}`,
		`{"key":"a","base64":,"index":1}`,
		`{"key":"a","index":1}`,
		`{"key":"a","value":"1"}`,
		`{"key":"a","value":"1","index":1,"ttl":x}`,
	} {
		err := new(Writer).WriteKey([]byte(line + "\n"))

		assert.ErrorIs(t, err, errNotFromANode, line)
	}
}

// Some flips are harmless, such as one that changes the case of a field's name.
func TestNoFlippedBitChangesWhatIsRestored(t *testing.T) {
	want, err := readWhole(checkedBackup)
	require.NoError(t, err)
	for bit := range 8 * len(checkedBackup) {
		damaged := []byte(checkedBackup)
		damaged[bit/8] ^= 1 << (bit % 8)

		got, err := readWhole(string(damaged))

		if err == nil {
			assert.Equal(t, want.Entries, got.Entries, "%s", damaged)
			assert.Equal(t, want.Marker().Since, got.Marker().Since, "%s", damaged)
		}
	}
}

func TestChecksumSurvivesAnotherSpellingOfTheSameData(t *testing.T) {
	first, others, _ := strings.Cut(scannedKeys, "\n")
	for name, text := range map[string]string{
		"reordered lines": others + first + checkedMarker,
		"escapes":         strings.Replace(checkedBackup, "ü", `\u00fc`, 1),
		"base64":          strings.Replace(checkedBackup, `"value":""`, `"base64":""`, 1),
		"floats":          strings.ReplaceAll(checkedBackup, "}", ".0}"),
	} {
		_, err := readWhole(text)

		assert.NoError(t, err, name)
	}
}

func TestEditedBackupIsWholeWithoutTheFieldsThatItsErrorNames(t *testing.T) {
	cases := []struct {
		edited, advice string
		fields         []string
	}{{
		edited: strings.Replace(checkedBackup, `"ttl":60`, `"ttl":90`, 1),
		advice: `jq -c 'del\(.checksum\)'`,
		fields: []string{checksumField},
	}, {
		edited: strings.NewReplacer(`{"key":"binary","base64":"/wA=","index":7}`, "", checksumField, "").Replace(checkedBackup),
		advice: `remove "keyCount" from its last line`,
		fields: []string{`,"keyCount":3`},
	}, {
		edited: ada + `{"index":9,"since":"3f2a61d0-8"}`,
		advice: `has 9 in "index", but 8 in "since".* remove "index" from its last line`,
		fields: []string{`"index":9,`},
	}}
	for _, tc := range cases {
		withoutFields := tc.edited
		for _, field := range tc.fields {
			withoutFields = strings.Replace(withoutFields, field, "", 1)
		}

		_, refusal := readWhole(tc.edited)
		_, err := readWhole(withoutFields)

		assert.Regexp(t, tc.advice, refusal)
		assert.NoError(t, err, tc.advice)
	}
}

// A recovery takes its index from the clock, which may be wrong by centuries.
func TestIndexThatNoFloatCanHoldMatchesItsChecksum(t *testing.T) {
	backup := export(t, "", `{"key":"a","value":"1","index":9007199254740993}`+"\n", `{"index":9007199254740993,"since":"c-9007199254740993"}`)

	c, err := readWhole(backup)

	require.NoError(t, err)
	assert.EqualValues(t, uint64(1<<53+1), c.Entries[0].Index)
}
