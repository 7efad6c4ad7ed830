package sim

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
)

// This file prints the story of a failing seed for make sim. Package play finds the story. It runs as
// another process, so that a simulation that passes need not compile it.

// testFrameLine matches what go test prints around the story, and would print again for TestSim.
var testFrameLine = regexp.MustCompile(`^(=== RUN|--- FAIL|FAIL\b)`)

// printStory runs the command of rerun, and reports whether that has shown a failed check. The command
// inherits GOFLAGS, so Go reuses the packages that it has just compiled.
func printStory(seed uint64) (isTold bool) {
	fmt.Printf("\nLooking for the story of seed %d with: %s\n", seed, rerun(seed))
	words := strings.Fields(rerun(seed))
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Dir = "../.."
	cmd.Stderr = os.Stderr
	output, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		fmt.Println(err)
		return false
	}
	for lines := bufio.NewScanner(output); lines.Scan(); {
		isTold = isTold || strings.Contains(lines.Text(), "CHECK FAILED")
		if !testFrameLine.MatchString(lines.Text()) {
			fmt.Println(lines.Text())
		}
	}
	output.Close()
	_ = cmd.Wait() // The command fails whenever it tells a story.
	return isTold
}
