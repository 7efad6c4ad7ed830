// Package secretfile reads the files that hold tokens, keys and certificates, for nodes and for clients.
//
// This package is dbdb's own, and promises nothing to other programs.
package secretfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
)

// MaxBytes limits a file, which a node reads every second. A system's whole bundle of CA certificates has
// about 200 KiB.
const MaxBytes = 4 << 20

// byteOrderMark is what Notepad and other editors write at the start of a UTF-8 file.
const byteOrderMark = "\ufeff"

// Read returns the content of a file, without a byte order mark. Its errors omit the path, because a user may
// have given the secret itself in place of its file.
func Read(path string) ([]byte, error) {
	content, err := readAtMost(path, MaxBytes+1)
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		err = pathErr.Err
	}
	if err != nil {
		return nil, err
	}
	if len(content) > MaxBytes {
		return nil, fmt.Errorf("the file is larger than the limit of %d MiB", MaxBytes>>20)
	}
	return bytes.TrimPrefix(content, []byte(byteOrderMark)), nil
}

func readAtMost(path string, limit int64) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(io.LimitReader(file, limit))
}

// normalize also removes the byte order marks that concatenated files have in the middle.
var normalize = strings.NewReplacer("\r\n", "\n", "\r", "\n", byteOrderMark, "")

// ReadText is like Read, but also rejects content that is not text, and turns every kind of line break into \n.
func ReadText(path string) (string, error) {
	content, err := Read(path)
	if err != nil {
		return "", err
	}
	// Binary formats and UTF-16 have NUL bytes. utf8.Valid would accept UTF-16 that lacks a byte order mark, and would
	// reject a harmless comment in Latin-1.
	if bytes.IndexByte(content, 0) >= 0 {
		return "", errors.New("the file is not plain text: save it as UTF-8")
	}
	return normalize.Replace(string(content)), nil
}
