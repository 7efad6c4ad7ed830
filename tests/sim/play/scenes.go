package play

import (
	"slices"
	"strings"
)

// This file reads the format of the files in tests/scripts. Such a file has comments, commands, and the
// expected output of the commands:
//
//	# n1 hears from no leader.
//	timeout n1
//	----
//	(the output, up to an empty line)
//
// The word "quietly" marks commands that are only setup, which the web UI skips. It stands after one command, or on
// a line of its own above a block of commands.

// Scene is a command of a script with the comments above it.
type Scene struct {
	Comments []string // each without its leading #
	Command  string
	IsQuiet  bool // whether the word quietly applies to the command
}

// ParseScenes parses a file of tests/scripts, or a plain list of commands. It skips output, and queries
// such as "status". It also returns the comments that follow the last command.
func ParseScenes(text string) (scenes []Scene, endComments []string) {
	var comments []string
	// A line "----" starts output, and a line "quietly" starts a block of quiet commands. An empty
	// line ends both.
	inOutput, inQuietBlock := false, false
	text = strings.TrimPrefix(text, "\ufeff") // Notepad may write a byte order mark.
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		comment, isComment := strings.CutPrefix(line, "#")
		switch {
		case line == "----":
			inOutput = true
		case line == "":
			inOutput, inQuietBlock = false, false
		case line == "quietly":
			inQuietBlock = true
		case inOutput || slices.Contains(queries, commandName(line)):
			// Neither output nor a query changes the cluster.
		case strings.HasPrefix(line, "#   "): // An indented comment is a row of a drawing, and keeps its indentation.
			comments = append(comments, strings.TrimPrefix(line, "# "))
		case isComment:
			comments = append(comments, strings.TrimSpace(comment))
		default:
			command, isQuiet := strings.CutSuffix(line, " quietly")
			scenes = append(scenes, Scene{Comments: comments, Command: command, IsQuiet: inQuietBlock || isQuiet})
			comments = nil
		}
	}
	return scenes, comments
}
