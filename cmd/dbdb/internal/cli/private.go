package cli

import (
	"io"
	"io/fs"
	"os"
)

// MakePrivate restricts the file of "dbdb … > file" to its owner, because the shell has created it for everyone to
// read. A file with content keeps its mode, because a node may already read it through its group.
//
// MakePrivate reports a failure on standard error. After a success, it prints confirmation there, which may be empty.
func MakePrivate(s Streams, confirmation string) {
	file, info := regularFile(s.Out)
	if file == nil || info.Size() > 0 {
		return
	}
	const groupAndOthers = 0o077
	var err error
	if info.Mode()&groupAndOthers != 0 {
		err = file.Chmod(info.Mode() &^ groupAndOthers)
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
