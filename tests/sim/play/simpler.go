package play

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// This file has the text edits that the shrinker tries: simplifying a command, and removing a server
// from a script.

// simpler returns simpler versions of a command, in the order in which the shrinker should try them.
func simpler(line string) []string {
	words := wordsOf(line)
	var versions []string
	// dropEach adds one version for each optional argument, without that argument.
	dropEach := func(isOptional func(word string) bool) {
		for k, word := range words {
			if k > 0 && isOptional(word) {
				versions = append(versions, strings.Join(slices.Delete(slices.Clone(words), k, k+1), " "))
			}
		}
	}
	switch words[0] {
	case "cluster":
		options, size := splitCluster(line)
		dropEach(func(word string) bool { return slices.Contains(options, word) && !strings.HasPrefix(word, "term=") })
		if size.spares > 0 {
			size.spares--
			versions = append(versions, size.join(options))
		}
	case "deliver", "repeat", "lose", "expire":
		dropEach(func(word string) bool {
			key, _, isValue := strings.Cut(word, "=")
			return isValue && slices.Contains([]string{"nth", "term", "index", "with"}, key) || word == "one"
		})
		if rest, repeats := strings.CutPrefix(line, "repeat"); repeats {
			versions = append(versions, "deliver"+rest)
		}
	case "crash":
		dropEach(func(word string) bool { return !strings.HasPrefix(word, "n") })
	case "slow":
		if len(words) == 2 {
			versions = append(versions, line+" log", line+" files")
		}
	case "tick":
		if words[2] != "1" {
			versions = append(versions, words[0]+" "+words[1]+" 1", "timeout "+words[1])
		}
	case "set":
		if !strings.HasSuffix(line, "=1") {
			versions = append(versions, words[0]+" "+words[1]+" x=1")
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
		case k == 1:
			size.voters, _ = strconv.Atoi(word)
		case isSpares:
			size.spares, _ = strconv.Atoi(spares)
		case k > 0:
			options = append(options, word)
		}
	}
	return options, size
}

// join is the inverse of splitCluster.
func (size clusterSize) join(options []string) string {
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

const noServer = 0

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
			number, _ := strconv.Atoi(name[1:])
			if number == n {
				number = heir
			}
			if number > n {
				number--
			}
			return fmt.Sprintf("n%d", number)
		})
	}
	shorter := Script{renumber(size.join(withoutName(options, n)))}
	for _, line := range s[1:] {
		if heir != noServer || !mentions(line, n) {
			shorter = append(shorter, renumber(line))
		}
	}
	return shorter
}

// withoutName removes server n from the options of the command cluster. The options that name servers
// look like n1=(1,1,2) and compacting=(n1, n2).
func withoutName(options []string, n int) []string {
	name := fmt.Sprintf("n%d", n)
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
		if last := len(words) - 1; last >= 0 && strings.Contains(words[last], "(") && !strings.HasSuffix(words[last], ")") {
			words[last] += " " + word
			continue
		}
		words = append(words, word)
	}
	return words
}
