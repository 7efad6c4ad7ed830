package play

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/cockroachdb/datadriven"
)

// This file reads single words from the arguments of a command, such as "n1" and "5" in "tick n1 5". links.go,
// filters.go and clusteroptions.go build on it to read groups of words. commands.go describes the syntax.

// words holds the arguments of a command. Each method removes the words that it understands, and end
// rejects whatever is left. So no word can be ignored, not even a repeated option.
type words struct {
	unread      []datadriven.CmdArg // the remaining words, each of the form KEY, KEY=VALUE or KEY=(VALUE, …)
	clusterSize int                 // the highest number that a server's name may have
}

// usageError describes an invalid command. The parsing functions panic with a usageError, and
// Player.Command recovers it and returns it as the command's output.
type usageError string

// misuse rejects the command. It does not return.
func misuse(format string, args ...any) { panic(usageError(fmt.Sprintf(format, args...))) }

const unexpectedFormat = "unexpected %q"

func (w *words) isEmpty() bool { return len(w.unread) == 0 }

// end rejects the command if a word is still unread.
func (w *words) end() {
	if !w.isEmpty() {
		misuse(unexpectedFormat, w.unread[0])
	}
}

// --- Required words, in a fixed order ---

// next removes and returns the first unread word.
func (w *words) next() datadriven.CmdArg {
	if w.isEmpty() {
		misuse("a word is missing")
	}
	first := w.unread[0]
	w.unread = w.unread[1:]
	return first
}

// word removes the next word, which must not have the form KEY=VALUE.
func (w *words) word() string {
	a := w.next()
	if len(a.Vals) > 0 {
		misuse(unexpectedFormat, a)
	}
	return a.Key
}

// expect removes the next word, which must be the given keyword.
func (w *words) expect(want string) {
	got := w.word()
	if got != want {
		misuse(unexpectedFormat, got)
	}
}

// server removes a name such as n2, and returns its number.
func (w *words) server() int { return w.serverNumber(w.word()) }

// servers removes one or more servers, up to a "|" or the end of the command.
func (w *words) servers() []int {
	all := []int{w.server()}
	for !w.isEmpty() && w.unread[0].Key != "|" {
		all = append(all, w.server())
	}
	return all
}

// serverNumber returns the number in a name such as n2. The server must be in the cluster.
func (w *words) serverNumber(name string) int {
	digits, hasPrefix := strings.CutPrefix(name, "n")
	n, err := strconv.Atoi(digits)
	if !hasPrefix || err != nil {
		misuse("%q is not a server", name)
	}
	if n < 1 || n > w.clusterSize {
		misuse("there is no server %q", name)
	}
	return n
}

// MaxNumber keeps a command such as tick from running almost forever.
const MaxNumber = 1 << 20

// number parses a word as a number from 0 to MaxNumber.
func number(word string) int {
	n, err := strconv.Atoi(word)
	if err != nil || n < 0 || n > MaxNumber {
		misuse("%q is not a number up to %d", word, MaxNumber)
	}
	return n
}

// --- Optional words, in any order ---

// take removes and returns the first matching word that has no value. It returns "" if there is no such word.
func (w *words) take(matches func(word string) bool) string {
	for k, a := range w.unread {
		if len(a.Vals) == 0 && matches(a.Key) {
			w.unread = slices.Delete(w.unread, k, k+1)
			return a.Key
		}
	}
	return ""
}

// flag removes a word, and reports whether the command had it.
func (w *words) flag(name string) bool {
	return w.take(func(word string) bool { return word == name }) != ""
}

// option removes name=VALUE or name=(VALUE, …), and returns the values, or nil if the option is absent.
func (w *words) option(name string) []string {
	for k, a := range w.unread {
		if len(a.Vals) > 0 && a.Key == name {
			w.unread = slices.Delete(w.unread, k, k+1)
			return a.Vals
		}
	}
	return nil
}

// textOption removes name=TEXT, and returns the text, or "" if the option is absent.
func (w *words) textOption(name string) string { return asText(w.option(name)) }

// asText returns the values of an option as one text. Package datadriven takes "with=(a,b)" for a list of two
// values, so asText puts the commas back.
func asText(values []string) string { return strings.Join(values, ",") }

// numberOption removes name=NUMBER, and returns the number, or 0 if the option is absent.
func (w *words) numberOption(name string) int {
	values := w.option(name)
	if values == nil {
		return 0
	}
	return number(asText(values))
}

// positiveOption is like numberOption, but rejects name=0. So the result 0 always means that the option is absent.
func (w *words) positiveOption(name string) int {
	before := len(w.unread)
	n := w.numberOption(name)
	wasPresent := len(w.unread) < before
	if wasPresent && n == 0 {
		misuse("%s must be at least 1", name)
	}
	return n
}

// arrow removes a word such as n1->n2, and returns its two sides, which may be empty.
func (w *words) arrow() (from, to string, found bool) {
	word := w.take(func(word string) bool { return strings.Contains(word, "->") })
	return strings.Cut(word, "->")
}
