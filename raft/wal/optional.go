package wal

import (
	"encoding/json"
	"errors"
	"io/fs"
	"math"
	"path"
)

// This file reads and writes the small JSON files that only some data directories have.
//
// Their content is not part of identity.json, because an older dbdb rejects an identity with an
// unknown field, but ignores an unknown file.

// optionalFile is the content of such a file.
type optionalFile interface{ formingFile | Notes }

// writeOptional durably replaces the file with this name.
func (d *Dir) writeOptional[T optionalFile](name string, content T) error {
	if d.err != nil {
		return d.err
	}
	b, _ := json.Marshal(content) // Marshaling cannot fail for strings.
	return writeFile(d.fsys, d.path, name+".tmp", name, func(f File) error {
		_, err := f.WriteAt(append(b, '\n'), 0)
		return err
	})
}

// readOptional decodes the file with this name. A missing file is not an error.
func (d *Dir) readOptional[T optionalFile](name string) (content T, found bool, err error) {
	name = path.Join(d.path, name)
	b, _, err := readFile(d.fsys, name, 0, math.MaxInt32, nil)
	if errors.Is(err, fs.ErrNotExist) {
		return content, false, nil
	}
	if err != nil {
		return content, false, err
	}
	if json.Unmarshal(b, &content) != nil {
		return content, false, &CorruptError{name, 0, "this is not the JSON that dbdb has written"}
	}
	return content, true, nil
}
