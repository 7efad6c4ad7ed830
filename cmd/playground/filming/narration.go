package filming

import (
	"fmt"
	"strings"

	"dbdb/tests/sim/play"
)

// This file parses the comments above a script's command as narration, which the web UI shows beside
// the command's step.

// Narration is the content of the comments above a command. A comment may begin with a prefix:
//
//   - "?" asks a question.
//   - "-" adds a wrong answer, and "+" adds a right answer.
//   - "=" gives the explanation for all answers above it that have no explanation yet.
//   - "!" highlights the step's first event that contains the given text.
//   - "@ timers" makes the picture show the election timers.
//   - "@ hide" names details that the web UI leaves out from this step on, and "@ show" brings them back.
//     The function isShown in the playground's page/play.js lists the details.
//   - ">" says what the shipped code does instead, if the script runs on a deliberately changed rule of Raft.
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
	Key      string    `json:"key,omitempty"` // the text after "!", which selects the event to highlight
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

// drawingIndent marks a comment as a row of a drawing. play.ParseScenes keeps this indentation, and trims any other.
const drawingIndent = "  "

// narrate parses the comments above one command. They come without their leading #.
func narrate(comments []string) (n Narration) {
	for _, line := range comments {
		prefix, text, _ := strings.Cut(line, " ")
		hasQuestion := n.Question != nil // Before a question, the prefixes of answers are ordinary text.
		switch {
		case prefix == "?":
			n.Question = &Question{Text: text, Answers: []Answer{}}
		case prefix == "!":
			n.Key = text
		case line == "@ timers":
			n.ShowsTimers = true
		case strings.HasPrefix(line, "@ hide "):
			n.Hides = strings.Fields(strings.TrimPrefix(line, "@ hide "))
		case strings.HasPrefix(line, "@ show "):
			n.Shows = strings.Fields(strings.TrimPrefix(line, "@ show "))
		case prefix == ">":
			n.Instead = strings.TrimSpace(n.Instead + " " + text)
		case hasQuestion && (prefix == "-" || prefix == "+"):
			n.Question.Answers = append(n.Question.Answers, Answer{Text: text, Right: prefix == "+"})
		case hasQuestion && prefix == "=":
			n.Question.explainAnswers(text)
		case strings.HasPrefix(line, drawingIndent):
			// The row gets a line of its own, without an empty line between two rows.
			n.Note = strings.TrimSuffix(n.Note, "\n") + "\n" + line + "\n"
		case line == "": // An empty comment starts a new paragraph.
			n.Note += "\n"
		default:
			n.Note += line + " "
		}
	}
	// Each comment has added a space, which must not remain at the end of a paragraph.
	n.Note = strings.ReplaceAll(n.Note+"\n", " \n", "\n")
	n.Note = strings.Trim(n.Note, "\n")
	return n
}

// explainAnswers gives the explanation to each answer that has none yet.
func (q *Question) explainAnswers(explanation string) {
	for k, answer := range q.Answers {
		if answer.Reply == "" {
			q.Answers[k].Reply = explanation
		}
	}
}

// Narrated reduces a file of tests/scripts to its comments and commands, one per line. The web UI
// loads scripts in this form.
func Narrated(text string) string {
	var b strings.Builder
	scenes, endComments := play.ParseScenes(text)
	scenes = append(scenes, play.Scene{Comments: endComments}) // This last scene has no command.
	for _, scene := range scenes {
		for _, comment := range scene.Comments {
			fmt.Fprintf(&b, "# %s\n", comment)
		}
		if scene.IsQuiet {
			fmt.Fprintln(&b, scene.Command, "quietly")
		} else if scene.Command != "" {
			fmt.Fprintln(&b, scene.Command)
		}
	}
	return b.String()
}
