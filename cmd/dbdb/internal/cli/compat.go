package cli

import (
	"fmt"
	"strings"

	"dbdb/rpc/secretfile"
)

// This file keeps the exported names of earlier releases working. New code should not use them.

// Excerpt returns the start of an argument's first line.
func Excerpt(arg string) string {
	firstLine, _, _ := strings.Cut(arg, "\n")
	start := fmt.Sprintf("%.32s", firstLine)
	if start != arg {
		return start + "…"
	}
	return arg
}

// Mark is the byte order mark.
const Mark = secretfile.ByteOrderMark

// ReadText reads a small file, checks it with CheckText, and removes a leading byte order mark.
func ReadText(path string) ([]byte, error) {
	text, err := secretfile.Read(path)
	if err != nil {
		return nil, err
	}
	return text, CheckText(text)
}

// CheckText rejects binary data.
func CheckText(text []byte) error { return secretfile.CheckText(text) }
