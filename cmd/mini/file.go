package main

// This file has the format of a server's file, and the real file system.

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
)

// formatLine is the first line of a server's file. The rest is a stateFile as JSON.
const formatLine = "2 (mini's file format)"

type stateFile struct {
	Incarnation string // see Member
	State       persistentState
}

// decoders has the readable formats, by their first line.
var decoders = map[string]func(content []byte, file *stateFile) error{
	formatLine: decodeJSON,
}

func encodeFile(file stateFile) []byte {
	content, err := json.Marshal(file)
	must(err)
	return append([]byte(formatLine+"\n"), content...)
}

// loadFile returns os.ErrNotExist if the server is new. After any other error, the server must not start,
// because it would have forgotten its votes and its entries.
func loadFile(d disk) (stateFile, error) {
	var file stateFile
	must(d.files.Sync(filepath.Dir(d.path))) // The previous process may have crashed before its last sync.
	data, err := d.files.Read(d.path)
	if err != nil {
		return file, err
	}
	firstLine, content, _ := bytes.Cut(data, []byte("\n"))
	decode, isKnown := decoders[string(firstLine)]
	if !isKnown {
		return file, fmt.Errorf("cannot read %s: it does not begin with the line %q", d.path, formatLine)
	}
	err = decode(content, &file)
	if err != nil {
		return file, fmt.Errorf("cannot read %s: it is damaged: %w", d.path, err)
	}
	return file, nil
}

func decodeJSON(content []byte, file *stateFile) error {
	decoder := json.NewDecoder(bytes.NewReader(content))
	decoder.DisallowUnknownFields()
	err := decoder.Decode(file)
	if err == nil && file.Incarnation == "" && file.State.CurrentTerm == 0 {
		return errors.New("it has no state")
	}
	return err
}

type realFiles struct{}

func (realFiles) Read(path string) ([]byte, error)     { return os.ReadFile(path) }
func (realFiles) Write(path string, data []byte) error { return os.WriteFile(path, data, 0o600) }
func (realFiles) Rename(oldPath, newPath string) error { return os.Rename(oldPath, newPath) }

// Sync has two exceptions for Windows, which syncs no directory, and only a file that is open for writing.
func (realFiles) Sync(path string) error {
	access := os.O_RDONLY
	if runtime.GOOS == "windows" {
		info, err := os.Stat(path)
		if err != nil || info.IsDir() {
			return err
		}
		access = os.O_WRONLY
	}
	file, err := os.OpenFile(path, access, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	return file.Sync()
}
