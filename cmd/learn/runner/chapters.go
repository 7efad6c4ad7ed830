package main

import (
	"regexp"
	"strings"

	"dbdb/tests/sim/play"
)

// introducedIn has the chapter that introduces a word of a script. Other words belong to chapter 1.
var introducedIn = map[string]int{
	"crash": 6, "start": 6, "slow": 6,
	"compacting": 7,
	"get":        8, "open": 8, "ttl": 8,
	"add": 9, "remove": 9, "spares": 9, "wipe": 9, "raise": 9,
	"transfer": 9, "pre-vote": 9, "check-quorum": 9, "suspect": 9,
}

const lastChapter = 9

var word = regexp.MustCompile(`[a-z-]+`)

// chapterOf returns the last chapter whose concepts a script uses.
func chapterOf(s play.Script) int {
	chapter := 1
	for _, w := range word.FindAllString(strings.Join(s, " "), -1) {
		chapter = max(chapter, introducedIn[w])
	}
	return chapter
}

// wordsAfter returns the words that a student does not yet know in a chapter.
func wordsAfter(chapter int) (words []string) {
	for w, c := range introducedIn {
		if c > chapter {
			words = append(words, w)
		}
	}
	return words
}
