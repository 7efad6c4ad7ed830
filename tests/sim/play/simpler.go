package play

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// This file edits the text of commands for the shrinker (shrink.go). An edit either simplifies one command, or
// removes a server from a whole script. The edits assume valid commands, as commands.go describes them.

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
		isOption := func(word string) bool { return !strings.HasPrefix(word, "n") }
		return withoutEach(words, isOption)
	case "slow":
		if len(args) == 1 { // The short form slows down both the log and the files.
			return []string{line + " log", line + " files"}
		}
	case "tick":
		server, ticks := args[0], args[1]
		if ticks != "1" {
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

// simplerClusters returns versions of the command cluster with one option or one spare fewer. They all keep
// the option term, on which the script's initial logs and message filters may depend.
func simplerClusters(line string) []string {
	options, size := splitCluster(line)
	isOptional := func(word string) bool { return slices.Contains(options, word) && !strings.HasPrefix(word, "term=") }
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
		return word == "one"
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

// clusterSize holds the numbers of servers that the command cluster starts.
type clusterSize struct{ voters, spares int }

// splitCluster separates the arguments of the command cluster into the size and the other options.
func splitCluster(line string) (options []string, size clusterSize) {
	for k, word := range wordsOf(line) {
		spares, isSpares := strings.CutPrefix(word, "spares=")
		switch {
		case k == 0: // This word is the name of the command.
		case k == 1:
			size.voters, _ = strconv.Atoi(word)
		case isSpares:
			size.spares, _ = strconv.Atoi(spares)
		default:
			options = append(options, word)
		}
	}
	return options, size
}

// command builds the command cluster. It is the inverse of splitCluster.
func (size clusterSize) command(options ...string) string {
	words := []string{"cluster", strconv.Itoa(size.voters)}
	if size.spares > 0 {
		words = append(words, fmt.Sprintf("spares=%d", size.spares))
	}
	return strings.Join(append(words, options...), " ")
}

// serverCount returns the number of servers that the script's first command starts.
func (s Script) serverCount() int {
	_, size := splitCluster(s[0])
	return size.voters + size.spares
}

// withoutServer returns the script without server n, and renumbers the higher servers. Server heir takes
// over n's commands. If heir is noServer, those commands are dropped. The result is nil if n is the only
// voter.
func (s Script) withoutServer(n, heir int) Script {
	options, size := splitCluster(s[0])
	switch {
	case n > size.voters:
		size.spares--
	case size.voters == 1:
		return nil
	default:
		size.voters--
	}
	renumber := func(line string) string {
		return serverNames.ReplaceAllStringFunc(line, func(name string) string {
			number, _ := strconv.Atoi(strings.TrimPrefix(name, "n"))
			if number == n {
				number = heir
			}
			if number > n {
				number--
			}
			return serverName(number)
		})
	}
	cluster := size.command(withoutName(options, n)...)
	shorter := Script{renumber(cluster)}
	for _, line := range s[1:] {
		if heir != noServer || !mentions(line, n) {
			shorter = append(shorter, renumber(line))
		}
	}
	return shorter
}

// mentions reports whether a command names a server.
func mentions(line string, server int) bool {
	return slices.Contains(serverNames.FindAllString(line, -1), serverName(server))
}

var serverNames = regexp.MustCompile(`\bn\d+\b`)

// withoutName removes server n from the options of the command cluster. The options that name servers
// look like n1=(1,1,2) and compacting=(n1, n2).
func withoutName(options []string, n int) []string {
	name := serverName(n)
	var kept []string
	for _, word := range options {
		key, value, _ := strings.Cut(word, "=(")
		if key == "compacting" {
			names := strings.Split(strings.TrimSuffix(value, ")"), ", ")
			names = slices.DeleteFunc(names, func(other string) bool { return other == name })
			if len(names) == 0 {
				continue
			}
			word = key + "=(" + strings.Join(names, ", ") + ")"
		}
		if key != name {
			kept = append(kept, word)
		}
	}
	return kept
}

// wordsOf splits a command at its spaces, except for spaces inside parentheses.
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
