package play

import (
	"fmt"
	"slices"
	"strings"
)

// This file splits a script file into its commands, and parses the comments above each command as
// narration for the web UI.

// Narration is the content of the comments above a command. A comment may begin with a prefix:
//
//   - "?" asks a question.
//   - "-" adds a wrong answer, and "+" adds a right answer.
//   - "=" gives the explanation for all answers above it that have no explanation yet.
//   - "!" highlights the step's first event that contains the given text.
//   - "@ timers" makes the picture show the election timers.
//   - "@ hide" names details that the web UI leaves out, until "@ show" names them at the step that explains them.
//     The function isShown in the playground's page/play.js lists the details.
//   - ">" says what the shipped code does instead, in the film of a changed rule.
//
// All other comments form the note, which has one line per paragraph. An indented comment is a row of a
// drawing, and keeps its line and its indentation. For example:
//
//	# n1 and n2 want to lead.
//	# ? Who can win?
//	# - n1: its log is longer.
//	# + n2: its last term is later.
//	# = The server that votes compares the last terms first.
//	# ! WINS term 4
type Narration struct {
	Note     string    `json:"note,omitempty"`
	Question *Question `json:"question"`
	Key      string    `json:"key,omitempty"` // the text after "!"
	// ShowsTimers is set by "@ timers".
	ShowsTimers bool `json:"showsTimers,omitempty"`
	// Hides and Shows hold the words after "@ hide" and "@ show".
	Hides []string `json:"hides,omitempty"`
	Shows []string `json:"shows,omitempty"`
	// Instead is the text after ">", which may take several comments.
	Instead string `json:"instead,omitempty"`
}

// Question is a multiple-choice question that the web UI asks before it shows a step.
type Question struct {
	Text    string   `json:"text"`
	Answers []Answer `json:"answers"`
}

// Answer is one choice of a Question.
type Answer struct {
	Text  string `json:"text"`
	Right bool   `json:"right"`
	Reply string `json:"reply"` // the explanation that the user sees after choosing this answer
}

const drawingIndent = "  "

// scene is a command of a script with the comments above it.
type scene struct {
	comments []string // each without its leading #
	command  string
	quiet    bool // whether the word quietly applies to the command
}

// parseScenes parses a file of tests/scripts, or a plain list of commands. It skips output and
// queries. It also returns the comments that follow the last command.
func parseScenes(text string) (scenes []scene, end []string) {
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
		case strings.HasPrefix(line, "# "+drawingIndent):
			comments = append(comments, strings.TrimPrefix(line, "# "))
		case isComment:
			comments = append(comments, strings.TrimSpace(comment))
		default:
			command, isQuiet := strings.CutSuffix(line, " quietly")
			scenes = append(scenes, scene{comments, command, inQuietBlock || isQuiet})
			comments = nil
		}
	}
	return scenes, comments
}

// Narrated reduces a file of tests/scripts to its comments and commands, one per line. The web UI
// loads scripts in this form.
func Narrated(text string) string {
	var b strings.Builder
	scenes, end := parseScenes(text)
	for _, scene := range append(scenes, scene{comments: end}) {
		for _, comment := range scene.comments {
			fmt.Fprintf(&b, "# %s\n", comment)
		}
		if scene.command != "" {
			fmt.Fprintln(&b, scene.command+choose(scene.quiet, " quietly", ""))
		}
	}
	return b.String()
}

func narrate(comments []string) (n Narration) {
	for _, line := range comments {
		prefix, text, _ := strings.Cut(line, " ")
		q := n.Question
		switch {
		case prefix == "?":
			n.Question = &Question{Text: text, Answers: []Answer{}}
		case prefix == "!":
			n.Key = text
		case line == "@ timers":
			n.ShowsTimers = true
		case strings.HasPrefix(line, "@ hide "):
			n.Hides = strings.Fields(text)[1:]
		case strings.HasPrefix(line, "@ show "):
			n.Shows = strings.Fields(text)[1:]
		case prefix == ">":
			n.Instead = strings.TrimSpace(n.Instead + " " + text)
		case q != nil && (prefix == "-" || prefix == "+"):
			q.Answers = append(q.Answers, Answer{Text: text, Right: prefix == "+"})
		case q != nil && prefix == "=":
			for k := range q.Answers {
				if a := &q.Answers[k]; a.Reply == "" {
					a.Reply = text
				}
			}
		case strings.HasPrefix(line, drawingIndent):
			n.Note = strings.TrimSuffix(n.Note, "\n") + "\n" + line + "\n"
		case line == "": // An empty comment starts a new paragraph.
			n.Note += "\n"
		default:
			n.Note += line + " "
		}
	}
	n.Note = strings.Trim(strings.ReplaceAll(n.Note+"\n", " \n", "\n"), "\n")
	return n
}
