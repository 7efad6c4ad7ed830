package secretfile

import (
	"io/fs"
	"strings"
	"testing"

	"dbdb/tests/testkit"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestEndlessFileIsRejected(t *testing.T) {
	_, err := Read("/dev/zero")

	assert.EqualError(t, err, "the file is larger than the limit of 4 MiB")
}

func TestFileAtTheLimitIsReadWhole(t *testing.T) {
	path := testkit.TempFile(t, "tokens", strings.Repeat("#", MaxBytes))

	content, err := Read(path)

	require.NoError(t, err)
	assert.Equal(t, MaxBytes, len(content))
}

func TestErrorOmitsThePath(t *testing.T) {
	_, err := Read("correct-horse-battery-staple")

	require.ErrorIs(t, err, fs.ErrNotExist)
	assert.NotContains(t, err.Error(), "horse")
}

func TestOtherFormatsAreNotText(t *testing.T) {
	for format, content := range map[string]string{
		"UTF-16":                "\xff\xfea\x00",
		"UTF-16 without a mark": "a\x00b\x00",
		"gzip":                  "\x1f\x8b\x08\x00",
	} {
		_, err := ReadText(testkit.TempFile(t, "tokens", content))

		assert.EqualError(t, err, "the file is not plain text: save it as UTF-8", format)
	}
}

func TestCommentInLatin1IsText(t *testing.T) {
	_, err := ReadText(testkit.TempFile(t, "tokens", "# M\xfcller\n"))

	assert.NoError(t, err)
}

func TestTextReadsAlikeFromEveryEditor(t *testing.T) {
	text, err := ReadText(testkit.TempFile(t, "tokens", "\ufeffa\r\n\ufeffb\rc\n"))

	require.NoError(t, err)
	assert.Equal(t, "a\nb\nc\n", text)
}
