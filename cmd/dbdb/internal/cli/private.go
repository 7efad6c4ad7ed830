package cli

import (
	"io"
	"io/fs"
	"os"
)

// MakePrivate restricts the file of "dbdb … > file" to its owner if everybody may read it, as is usual for a file that
// the shell has created. Any other mode was somebody's choice, and stays: a node may read the file through its group.
// A file with content keeps its mode too, because it may already have readers.
//
// MakePrivate reports a failure on standard error. If only the owner can read the file, it prints confirmation there,
// which may be empty.
func MakePrivate(s Streams, confirmation string) {
	file, info := regularFile(s.Out)
	if file == nil || info.Size() > 0 {
		return
	}
	const groupReads, othersRead, groupAndOthers = 0o040, 0o004, 0o077
	var err error
	switch mode := info.Mode(); {
	case mode&othersRead != 0:
		err = file.Chmod(mode &^ groupAndOthers)
	case mode&groupReads != 0:
		return
	}

	if _, errInfo := regularFile(s.Err); os.SameFile(info, errInfo) {
		return // After 2>&1, a message would become a line of the file.
	}
	if err != nil { // The file may belong to another user, or its file system may have no modes.
		Say(s.Err, "cannot make the output's file private, so other users may read it: %v", err)
		return
	}
	_, _ = io.WriteString(s.Err, confirmation)
}

// regularFile returns the file behind a stream, or nil if the stream is no regular file.
func regularFile(stream io.Writer) (*os.File, fs.FileInfo) {
	file, isFile := stream.(*os.File)
	if !isFile {
		return nil, nil
	}
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return nil, nil
	}
	return file, info
}
