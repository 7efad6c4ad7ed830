package cli

import (
	"bytes"
	"errors"
	"os"
)

// Mark is the byte order mark (BOM), which Notepad and other editors write at the start of a UTF-8 file.
const Mark = "\ufeff"

// ReadText reads a file, checks it with CheckText, and removes a leading byte order mark.
func ReadText(path string) ([]byte, error) {
	text, err := os.ReadFile(path)
	if err == nil {
		err = CheckText(text)
	}
	return bytes.TrimPrefix(text, []byte(Mark)), err
}

// CheckText rejects rich text, UTF-16, gzip and other binary data. Converting UTF-16 would be unsafe: PowerShell
// decodes a program's output with a legacy code page, so non-ASCII characters may already be corrupt.
func CheckText(text []byte) error {
	if bytes.HasPrefix(text, []byte(`{\rt`)) {
		return errors.New("the file is rich text (RTF): save it as plain text")
	}
	if bytes.HasPrefix(text, []byte("\xff\xfe")) || bytes.HasPrefix(text, []byte("\xfe\xff")) {
		return errors.New("the file is UTF-16 (PowerShell's default): save it as UTF-8")
	}
	if bytes.HasPrefix(text, []byte("\x1f\x8b")) {
		return errors.New("the file is compressed: decompress it with gunzip")
	}
	if bytes.IndexByte(text, 0) >= 0 {
		return errors.New("the file has NUL bytes, so it is binary or UTF-16: it must be UTF-8 text")
	}
	return nil
}
