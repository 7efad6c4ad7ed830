package main

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/tests/testkit"
)

// typeText returns the words that the course sees if a student types the text with a pause after each key.
func typeText(t *testing.T, text string, pause time.Duration) (seen []string) {
	synctest.Test(t, func(*testing.T) {
		keys, words := make(chan byte), make(chan string, len(text))
		go joinWords(keys, words)
		for _, key := range []byte(text) {
			keys <- key
			time.Sleep(pause)
		}
		close(keys)
		for word := range words {
			seen = append(seen, word)
		}
	})
	return seen
}

func TestOnlyKeysInQuickSuccessionAreOneWord(t *testing.T) {
	assert.Equal(t, []string{"ssh host", "ls", "\n", "q"}, typeText(t, "ssh host\nls\n\nq", wordGap/2))
	assert.Equal(t, []string{"s", "s", "\n"}, typeText(t, "ss\n", 2*wordGap))
}

func TestShellCommandSkipsNoExercise(t *testing.T) {
	for text, pause := range map[string]time.Duration{"git status\n": 2 * wordGap, "ssh host\n": wordGap / 2} {
		t.Run(text, func(t *testing.T) {
			s := newBeginner(t)

			for _, word := range typeText(t, text, pause) {
				require.NoError(t, s.respond(word))
			}

			assert.Equal(t, "observeTerm", s.current.Name)
		})
	}
}

// A student behind ssh must forward the port beforehand. The stub for go builds a playground that prints its arguments.
func TestPlaygroundOfTheCourseKeepsItsUsualPort(t *testing.T) {
	s := newBeginner(t)
	testkit.StubCommand(t, "go", `until [ $1 = -o ]; do shift; done; printf '#!/bin/sh\necho "$@"' >"$2"; chmod +x "$2"`)
	var out strings.Builder
	s.out = &out

	require.NoError(t, s.openPlayground(ownPlay))

	require.NoError(t, s.playground.Wait())
	assert.Equal(t, "-open #own/run\n", out.String())
}
