package main

import (
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/tests/testkit"
	"dbdb/tests/testkit/gotool"
)

var controlsFlag = flag.Bool("controls", false, "test the controls, each of which builds a second program")

// newCorrectStudent skips the test without -controls.
func newCorrectStudent(t *testing.T) string {
	if !*controlsFlag {
		t.Skip("needs -run . -controls")
	}
	return newStudent(t, ownFiles...)
}

// interceptGo runs a shell script before each go command whose arguments match a pattern. In the script, $program is
// the last argument, which is the output of a build.
func interceptGo(t *testing.T, pattern, script string) {
	realGo, err := exec.LookPath("go")
	require.NoError(t, err)
	const wrapper = "for program; do :; done\ncase $* in %s) %s;; esac\nexec '%s' \"$@\"\n"
	testkit.StubCommand(t, "go", fmt.Sprintf(wrapper, pattern, script, realGo))
}

// buildCrashingProgram is a script for interceptGo.
const buildCrashingProgram = `printf '#!/bin/sh\necho cannot map memory; exit 66' >"$program"; chmod +x "$program"; exit`

func TestControlThatFailsGivesNoGradeAndShowsItsOutput(t *testing.T) {
	for message, script := range map[string]string{
		"link: file too large": "echo 'link: file too large'; exit 1",
		"cannot map memory":    buildCrashingProgram,
	} {
		t.Run(message, func(t *testing.T) {
			folder := newCorrectStudent(t)
			interceptGo(t, "test*", script)

			_, err := grade(t.Context(), folder, firstPart)

			assert.True(t, gotool.IsFault(err))
			assert.ErrorContains(t, err, message)
		})
	}
}

func TestControlFindsARaceDetectorThatCannotStart(t *testing.T) {
	folder := newCorrectStudent(t)
	interceptGo(t, "*-race=true*", buildCrashingProgram)

	r := mustGrade(t, folder, firstPart)

	assert.EqualValues(t, 25, r.Score)
	assert.Regexp(t, "Not checked: data races.*cannot map memory", r.Output)
}

func TestControlThatAlsoFailsWithoutRaceGivesNoGrade(t *testing.T) {
	folder := newCorrectStudent(t)
	// Only the first build works, which is the student's.
	built := filepath.Join(t.TempDir(), "built")
	interceptGo(t, "test*", fmt.Sprintf("if [ -e '%[1]s' ]; then %[2]s; fi; touch '%[1]s'", built, buildCrashingProgram))

	_, err := grade(t.Context(), folder, firstPart)

	assert.ErrorContains(t, err, "even the shipped code fails here")
}

func TestControlLetsADataRaceCount(t *testing.T) {
	folder := newCorrectStudent(t)
	t.Setenv("CGO_ENABLED", "1")
	writeFile(t, folder, "added.go", `package main
		import "time"
		var shared int
		func init() { go func() { shared++ }(); time.Sleep(time.Millisecond); shared++ }`)

	r := mustGrade(t, folder, firstPart)

	require.NotContains(t, r.Output, "Not checked")
	assert.Equal(t, []float64{10, 0}, scores(r))
	assert.Contains(t, r.Tests[1].Output, "No data races")
}

func TestControlRunsOnceAndLetsAStudentsOwnFailureCount(t *testing.T) {
	for message, code := range map[string]string{
		"found packages": "package other",
		"panic: mine":    `package main; func init() { panic("mine") }`,
		"signal: killed": `package main; import "syscall"; func init() { syscall.Kill(syscall.Getpid(), syscall.SIGKILL) }`,
	} {
		t.Run(message, func(t *testing.T) {
			folder := newCorrectStudent(t)
			writeFile(t, folder, "added.go", code)
			log := filepath.Join(t.TempDir(), "log")
			interceptGo(t, "run*", "echo handout >>'"+log+"'")

			r := mustGrade(t, folder, firstPart)

			assert.Zero(t, r.Score)
			assert.Contains(t, fmt.Sprint(r), message)
			handouts := testkit.ReadFile(t, log)
			assert.Equal(t, 2, strings.Count(handouts, "handout"), "one is the student's, and one the control's")
		})
	}
}

func TestControlForgivesABuildThatFailsOnce(t *testing.T) {
	folder := newCorrectStudent(t)
	marker := filepath.Join(t.TempDir(), "failed")
	interceptGo(t, "test*", "mkdir '"+marker+"' 2>/dev/null && exit 1")

	r := mustGrade(t, folder, firstPart)

	assert.EqualValues(t, 25, r.Score)
}

func TestControlIsNotNeededForAWorkerThatIsKilledOnce(t *testing.T) {
	folder := newCorrectStudent(t)
	marker := filepath.Join(t.TempDir(), "killed")
	writeFile(t, folder, "added.go", fmt.Sprintf(`package main
		import "syscall"
		func init() {
			if syscall.Mkdir(%q, 0o700) == nil {
				syscall.Kill(syscall.Getpid(), syscall.SIGKILL)
			}
		}`, marker))

	r := mustGrade(t, folder, firstPart)

	assert.DirExists(t, marker)
	assert.EqualValues(t, 25, r.Score)
}

func TestPauseOfTheClockExtendsTheLimitByAtMostTheControlTime(t *testing.T) {
	const limit = 7 * time.Minute
	for pause, want := range map[time.Duration]time.Duration{
		time.Minute:     limit + time.Minute,
		5 * time.Minute: limit + controlTime,
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			ctx, clock := startClock(t.Context(), limit)
			defer clock.stop()

			clock.pause()
			time.Sleep(pause)
			clock.resume()
			<-ctx.Done()

			assert.Equal(t, want, time.Since(began))
		})
	}
}
