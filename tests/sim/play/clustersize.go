package play

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// This file reads and changes the number of servers in a script, so that the shrinker (shrink.go) can try the
// script on a smaller cluster. It edits the text of the commands, and assumes that they are valid.

// clusterSize holds the numbers of servers that a script's first command starts. "cluster 3 spares=2" starts
// the voters n1 to n3, and the spares n4 and n5, which are not members yet.
type clusterSize struct{ voters, spares int }

// splitCluster separates the arguments of the "cluster" command into the size and the other options.
func splitCluster(line string) (options []string, size clusterSize) {
	args := wordsOf(line)[1:]
	for k, word := range args {
		spares, isSpares := strings.CutPrefix(word, "spares=")
		switch {
		case k == 0: // The number of voters always comes first.
			size.voters, _ = strconv.Atoi(word)
		case isSpares:
			size.spares, _ = strconv.Atoi(spares)
		default:
			options = append(options, word)
		}
	}
	return options, size
}

// command builds the "cluster" command. It is the inverse of splitCluster.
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
	cluster := size.command(optionsWithoutServer(options, n)...)
	shorter := Script{renumber(cluster, n, heir)}
	for _, line := range s[1:] {
		if heir != noServer || !mentions(line, n) {
			shorter = append(shorter, renumber(line, n, heir))
		}
	}
	return shorter
}

// renumber replaces the removed server in a command with its heir, and closes the gap in the servers' numbers.
func renumber(line string, removed, heir int) string {
	return serverNames.ReplaceAllStringFunc(line, func(name string) string {
		n, _ := strconv.Atoi(strings.TrimPrefix(name, "n"))
		if n == removed {
			n = heir
		}
		if n > removed {
			n--
		}
		return serverName(n)
	})
}

// mentions reports whether a command names a server.
func mentions(line string, server int) bool {
	return slices.Contains(serverNames.FindAllString(line, -1), serverName(server))
}

// serverNames matches each name such as n2 in a command.
var serverNames = regexp.MustCompile(`\bn\d+\b`)

// optionsWithoutServer removes server n from the options of the "cluster" command. The options that name servers
// look like n1=(1,1,2) and compacting=(n1, n2). The first kind is dropped, and the second loses the name.
func optionsWithoutServer(options []string, n int) []string {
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
