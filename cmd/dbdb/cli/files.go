package cli

import (
	"bytes"
	"errors"
	"os"
)

// Mark is what Notepad and others write before a text in UTF-8.
const Mark = "\ufeff"

// ReadText reads a file that a person saved, without the Mark.
func ReadText(path string) ([]byte, error) {
	text, err := os.ReadFile(path)
	if err == nil {
		err = CheckText(text)
	}
	return bytes.TrimPrefix(text, []byte(Mark)), err
}

// CheckText refuses binary files, rich text and UTF-16. In UTF-16, letters beyond ASCII may be wrong
// already, as PowerShell reads the output of programs in an old encoding.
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
