package backup

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
)

// savedOnWindows returns a text in each encoding of Notepad. Windows PowerShell writes UTF-16 for "> file".
func savedOnWindows(t *testing.T, text string) (files []string) {
	for _, e := range []encoding.Encoding{
		unicode.UTF8,
		unicode.UTF8BOM,
		unicode.UTF16(unicode.LittleEndian, unicode.UseBOM),
		unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
	} {
		file, err := e.NewEncoder().String(strings.ReplaceAll(text, "\n", "\r\n"))
		require.NoError(t, err)
		files = append(files, file)
	}
	return files
}

func TestBackupThatWindowsHasSavedIsWhole(t *testing.T) {
	for _, file := range savedOnWindows(t, checkedBackup) {
		c, err := readWhole(file)

		require.NoError(t, err)
		assert.Equal(t, "Zürich", c.Entries[0].Key)
	}
}

// Import and export decide by the peeked marker what they may overwrite, so it must be found in every readable file.
func TestMarkerIsFoundInEveryEncoding(t *testing.T) {
	for _, keys := range []string{"", strings.Repeat(ada, 1000)} {
		for _, file := range savedOnWindows(t, keys+`{"since":"c-9","prefix":"ü/","uncommitted":true}`+"\n") {
			m, err := PeekMarker(strings.NewReader(file), int64(len(file)))

			require.NoError(t, err)
			assert.Equal(t, "c-9", m.Since)
			assert.Equal(t, "ü/", m.Scope())
			assert.True(t, m.Uncommitted)
		}
	}
}

func TestMarkerIsFoundInEveryLayout(t *testing.T) {
	const last = `{"index":9,"since":"c-9","prefix":"{\"a\":{"}`
	for name, file := range map[string]string{
		"export":  ada + last + "\n",
		"jq .":    ada + strings.Replace(last, "{", "{\n  ", 1),
		"jq -s .": "[" + ada + "," + last + "\n]\n",
	} {
		m, err := PeekMarker(strings.NewReader(file), int64(len(file)))

		require.NoError(t, err)
		assert.Equal(t, `{"a":{`, m.Scope(), name)
	}
}

func TestMarkerCountsOnlyAtTheEndOfAFile(t *testing.T) {
	for _, file := range []string{"", ada, marker + ada, marker + ada[:3], marker[:40], `{"index":9,"since":"c-9","more":true}`} {
		m, err := PeekMarker(strings.NewReader(file), int64(len(file)))

		require.NoError(t, err)
		assert.Empty(t, m.Since, file)
	}
}
