package main

import (
	"fmt"
	"io"
	"io/fs"
	"os"

	"dbdb/cmd/dbdb/commands"
	"dbdb/cmd/dbdb/internal/cli"
	"dbdb/rpc"
)

// keyCommand is dbdb key.
func keyCommand(s cli.Streams) commands.Command {
	run := func(stdout io.Writer) error {
		makePrivate(s)
		_, err := fmt.Fprintln(stdout, rpc.NewSecret())
		return err
	}
	return commands.Command{Name: "key", Help: "generate a secret for --cluster-key or --token-file", Local: run}
}

// makePrivate restricts the file of "dbdb key > file" to its owner, because the shell has created it for everyone
// to read. A file with content keeps its mode, because a node may already read it through its group.
func makePrivate(s cli.Streams) {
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
		return // After 2>&1, a message would become a line of the secret's file.
	}
	if err != nil { // The file may belong to another user, or its file system may have no modes.
		cli.Say(s.Err, "cannot make the secret's file private, so other users may read it: %v", err)
		return
	}
	fmt.Fprintln(s.Err, "Only the file's owner can read the secret.")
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
