package play

import (
	"slices"
	"strings"
)

// This file proposes simpler versions of one command to the shrinker (shrink.go), which keeps a version if the
// script still fails. For example, "deliver RequestVote n1->n2 term=2" becomes "deliver RequestVote n1->n2". The
// functions assume valid commands, as commands.go describes them.

// simpler returns simpler versions of a command, in the order in which the shrinker should try them.
func simpler(line string) []string {
	words := wordsOf(line)
	name, args := words[0], words[1:]
	switch name {
	case "cluster":
		return simplerClusters(line)
	case "deliver", "lose", "expire":
		return withoutEach(words, isOptionalFilter)
	case "repeat":
		asDelivery := "deliver" + strings.TrimPrefix(line, "repeat")
		return append(withoutEach(words, isOptionalFilter), asDelivery)
	case "crash":
		isOption := func(word string) bool { return !strings.HasPrefix(word, "n") } // Any other word is a server.
		return withoutEach(words, isOption)
	case "slow":
		if len(args) == 1 { // The short form slows down both the log and the files.
			return []string{line + " log", line + " files"}
		}
	case "tick":
		server, ticks := args[0], args[1]
		if ticks != "1" { // The failure may need only one tick, or only the timeout that the ticks cause.
			return []string{"tick " + server + " 1", "timeout " + server}
		}
	case "set":
		server := args[0]
		if !strings.HasSuffix(line, "=1") {
			return []string{"set " + server + " x=1"}
		}
	}
	return nil
}

// simplerClusters returns versions of the "cluster" command with one option or one spare fewer. They all keep
// the option term, on which the script's initial logs and message filters may depend.
func simplerClusters(line string) []string {
	options, size := splitCluster(line)
	isOptional := func(word string) bool {
		return slices.Contains(options, word) && !strings.HasPrefix(word, "term=")
	}
	versions := withoutEach(wordsOf(line), isOptional)
	if size.spares > 0 {
		size.spares--
		versions = append(versions, size.command(options...))
	}
	return versions
}

// isOptionalFilter is true for each filter of messages except the type and the link.
func isOptionalFilter(word string) bool {
	key, _, hasValue := strings.Cut(word, "=")
	if !hasValue {
		return word == firstMatchWord
	}
	return slices.Contains([]string{"nth", "term", "index", "with"}, key)
}

// withoutEach returns one version of a command for each optional argument, without that argument.
func withoutEach(words []string, isOptional func(word string) bool) (versions []string) {
	for k := 1; k < len(words); k++ {
		if isOptional(words[k]) {
			others := slices.Concat(words[:k], words[k+1:])
			versions = append(versions, strings.Join(others, " "))
		}
	}
	return versions
}

// wordsOf splits a command at its spaces, except for spaces inside parentheses, as in "compacting=(n1, n2)".
func wordsOf(line string) []string {
	var words []string
	for _, word := range strings.Fields(line) {
		last := len(words) - 1
		isInParentheses := last >= 0 && strings.Contains(words[last], "(") && !strings.HasSuffix(words[last], ")")
		if isInParentheses {
			words[last] += " " + word
			continue
		}
		words = append(words, word)
	}
	return words
}
