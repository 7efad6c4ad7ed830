package backup

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"dbdb/kvstore"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// endless repeats one byte forever.
type endless byte

func (e endless) Read(p []byte) (int, error) {
	for k := range p {
		p[k] = byte(e)
	}
	return len(p), nil
}

func TestEndlessRecordIsRefusedWithItsLine(t *testing.T) {
	start := strings.NewReader("[\n\n" + `{"key":"a",` + "\n" + `"value":"`)

	_, err := ReadAll(io.MultiReader(start, endless('x')))

	assert.EqualError(t, err, "line 3 begins a record that is larger than the limit of 13 MiB")
}

func TestLargestLineOfADiffIsRead(t *testing.T) {
	key, value := strings.Repeat(`\u0001`, kvstore.MaxKeyBytes), strings.Repeat(`\u0001`, kvstore.MaxValueBytes)
	record := `{"value":"` + value + `","index":1}`
	line := `{"key":"` + key + `","backup":` + record + `,"current":` + record + `,"cluster":"3f2a61d0"}`
	r, err := newValueReader(strings.NewReader(line))
	require.NoError(t, err)

	err = r.next(new(object))

	assert.NoError(t, err)
}

func TestBlankLinesAreCountedButNotKept(t *testing.T) {
	const blankLines = 1 << 20
	input := io.MultiReader(strings.NewReader("[{},"), io.LimitReader(endless('\n'), blankLines), strings.NewReader("{}]"))
	r, err := newValueReader(input)
	require.NoError(t, err)

	for range 2 {
		require.NoError(t, r.next(new(object)))
	}

	assert.Equal(t, blankLines+1, r.line)
	assert.Less(t, r.pending.Cap(), blankLines/4, "the reader must not hold the blanks in memory")
}

func TestLineOfASyntaxErrorDoesNotDependOnWhereAReadEnds(t *testing.T) {
	const record = `{"key":"x","value":"1"}`
	blanks := strings.Repeat("\n", 100)
	for input, want := range map[string]string{
		"[" + record + "," + blanks + "]":          "line 1 is not valid JSON: invalid character ','",
		record + blanks + "," + blanks + record:    "line 101 is not valid JSON: invalid character ','",
		"[" + record + "," + blanks + "x]":         "line 101 is not valid JSON: invalid character 'x'",
		"[" + record + "," + blanks + record + "x": "line 101 is not valid JSON: invalid character 'x'",
	} {
		_, wholeErr := ReadAll(strings.NewReader(input))
		_, bytewiseErr := ReadAll(iotest.OneByteReader(strings.NewReader(input)))

		assert.ErrorContains(t, wholeErr, want)
		assert.ErrorContains(t, bytewiseErr, want)
	}
}
