package play

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/cockroachdb/datadriven"
)

// This file reads single words from the arguments of a command. arguments.go builds on it to read groups of
// words, and commands.go describes the syntax.

// words holds the arguments of a command. Each method removes the words that it understands, and end
// rejects whatever is left. So no word can be ignored, not even a repeated option.
type words struct {
	left        []datadriven.CmdArg // the unread words, each of the form KEY, KEY=VALUE or KEY=(VALUE, …)
	clusterSize int                 // the highest number that a server's name may have
}

// usageError describes an invalid command. The parsing functions panic with a usageError, and
// Player.Command recovers it and returns it as the command's output.
type usageError string

// misuse rejects the command. It does not return.
func misuse(format string, args ...any) { panic(usageError(fmt.Sprintf(format, args...))) }

const unexpected = "unexpected %q"

func (w *words) isEmpty() bool { return len(w.left) == 0 }

// end rejects the command if a word is still unread.
func (w *words) end() {
	if !w.isEmpty() {
		misuse(unexpected, w.left[0])
	}
}

// --- Required words, in a fixed order ---

// next removes and returns the first unread word.
func (w *words) next() datadriven.CmdArg {
	if w.isEmpty() {
		misuse("a word is missing")
	}
	first := w.left[0]
	w.left = w.left[1:]
	return first
}

// word removes the next word, which must not have the form KEY=VALUE.
func (w *words) word() string {
	a := w.next()
	if len(a.Vals) > 0 {
		misuse(unexpected, a)
	}
	return a.Key
}

// expect removes the next word, which must be the given keyword.
func (w *words) expect(want string) {
	got := w.word()
	if got != want {
		misuse(unexpected, got)
	}
}

// server removes a name such as n2, and returns its number.
func (w *words) server() int { return w.serverNumber(w.word()) }

// servers removes one or more servers, up to a bar or the end of the command.
func (w *words) servers() []int {
	all := []int{w.server()}
	for !w.isEmpty() && w.left[0].Key != "|" {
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

// maxNumber keeps a command such as tick from running almost forever.
const maxNumber = 1 << 20

func number(word string) int {
	n, err := strconv.Atoi(word)
	if err != nil || n < 0 || n > maxNumber {
		misuse("%q is not a number up to %d", word, maxNumber)
	}
	return n
}

// --- Optional words, in any order ---

// find removes and returns the first word without a value that matches. It returns "" if none does.
func (w *words) find(matches func(word string) bool) string {
	for k, a := range w.left {
		if len(a.Vals) == 0 && matches(a.Key) {
			w.left = slices.Delete(w.left, k, k+1)
			return a.Key
		}
	}
	return ""
}

// flag removes a word, and reports whether the command had it.
func (w *words) flag(name string) bool {
	return w.find(func(word string) bool { return word == name }) != ""
}

// option removes name=VALUE or name=(VALUE, …), and returns the values, or nil if the option is absent.
func (w *words) option(name string) []string {
	for k, a := range w.left {
		if len(a.Vals) > 0 && a.Key == name {
			w.left = slices.Delete(w.left, k, k+1)
			return a.Vals
		}
	}
	return nil
}

// joined restores a value that has commas, at which package datadriven may have split it.
func joined(values []string) string { return strings.Join(values, ",") }

// numberOption removes name=NUMBER, and returns the number, or 0 if the option is absent.
func (w *words) numberOption(name string) int {
	values := w.option(name)
	if values == nil {
		return 0
	}
	return number(joined(values))
}

// filterNumber is like numberOption, but rejects 0, with which a sim.Select would match every message.
func (w *words) filterNumber(name string) int {
	before := len(w.left)
	n := w.numberOption(name)
	wasPresent := len(w.left) < before
	if wasPresent && n == 0 {
		misuse("%s must be at least 1", name)
	}
	return n
}

// arrow removes a word such as n1->n2, and returns its two sides, which may be empty.
func (w *words) arrow() (from, to string, found bool) {
	word := w.find(func(word string) bool { return strings.Contains(word, "->") })
	return strings.Cut(word, "->")
}
