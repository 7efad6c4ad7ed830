package importer

import (
	"bytes"
	"cmp"
	"io"
	"math"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"dbdb/cmd/dbdb/dbdbtest"
	"dbdb/cmd/dbdb/internal/bulk"
	"dbdb/cmd/dbdb/internal/cli"
	"dbdb/cmd/dbdb/internal/limits"
	"dbdb/httpapi/client"
	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The tests of dbdb import, in package commands, cover the rest of this package.

func TestPipeBeyondAQuarterOfTheMemoryIsImportedFromAFile(t *testing.T) {
	defer func() { availableMemory = limits.Memory }()
	availableMemory = func() int64 { return 2 << 20 }
	lines := `{"key":"a","value":"1"}` + strings.Repeat("\n", 512<<10)
	file, err := os.Open(testkit.TempFile(t, "keys", lines))
	require.NoError(t, err)
	defer file.Close()
	synctest.Test(t, func(t *testing.T) {
		db := dbdbtest.NewVirtual(t, 1).Client()
		importFrom := func(in io.Reader) error {
			unexplained := func(err error) error { return err }
			return Run(t.Context(), bulk.New(db, unexplained), cli.Streams{In: in}, Options{})
		}
		var stderr strings.Builder

		cli.Report(importFrom(strings.NewReader(lines)), &stderr)
		_, err := db.Get(t.Context(), "a")

		assert.Regexp(t, `larger than 512 KiB.*\nNothing was stored. Save the input to a file`, stderr.String())
		assert.ErrorIs(t, err, client.ErrNotFound)
		assert.NoError(t, importFrom(file))
	})
}

func TestSpoolIsReadableAcrossItsChunks(t *testing.T) {
	content := bytes.Repeat([]byte("0123456"), chunkBytes/3)
	s := &spool{limit: int64(len(content))}
	for piece := range slices.Chunk(content, 1000) {
		_, err := s.Write(piece)
		require.NoError(t, err)
	}

	middle, middleErr := io.ReadAll(io.NewSectionReader(s, chunkBytes-5, math.MaxInt32))
	all, allErr := io.ReadAll(s)

	require.NoError(t, cmp.Or(middleErr, allErr))
	assert.True(t, bytes.Equal(content[chunkBytes-5:], middle))
	assert.True(t, bytes.Equal(content, all))
}
