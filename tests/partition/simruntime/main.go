// Command simruntime builds the partition suite so that a seed repeats exactly, also in a debugger.
//
// In a testing/synctest bubble, time is deterministic, but Go's runtime still makes random choices: which goroutine
// runs next, which case a select takes, and in which order a map is visited. This command writes a build overlay
// that draws them from the seed. The overlay consists of edited copies of the installed Go's files, which never
// change themselves.
//
//	go run ./tests/partition/simruntime bin/partition.test
//
// It then runs one seed twice. If the histories differ, or this version of Go is not supported, it says so and
// builds the suite without the overlay. Nothing else in the project depends on it.
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage, in the project's root: go run ./tests/partition/simruntime BINARY")
		os.Exit(2)
	}
	binary, err := filepath.Abs(os.Args[1])
	if err == nil {
		err = build(binary)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "simruntime:", err)
		os.Exit(1)
	}
}

func build(binary string) error {
	dir := filepath.Join(filepath.Dir(binary), "simruntime")
	obstacle := buildExact(binary, dir)
	if obstacle == nil {
		return nil
	}
	if err := os.RemoveAll(dir); err != nil { // a debugger must not use it either
		return err
	}
	if _, err := run("go", "test", "-c", "-o", binary, "./tests/partition"); err != nil {
		return err // The code does not compile, so the overlay is not to blame.
	}
	fmt.Fprintf(os.Stderr, "Exact replay is not available: %v\nContinuing without it: a seed selects the same faults, but timing varies, and failures are not shrunk.\n", obstacle)
	return nil
}

func buildExact(binary, dir string) error {
	env, err := run("go", "env", "GOVERSION", "GOROOT", "GOMODCACHE")
	if err != nil {
		return err
	}
	values := strings.Split(env, "\n")
	version, goroot, moduleCache := values[0], values[1], values[2]
	if err := checkGo(version, goroot, moduleCache); err != nil {
		return err
	}
	overlay, err := writeOverlay(releaseOf(version), filepath.Join(goroot, "src"), dir)
	if err != nil {
		return err
	}
	fmt.Fprintln(os.Stderr, "Building with a seeded Go runtime. The first time, this takes a minute or two.")
	if _, err := run("go", "test", "-c", "-vet=off", "-overlay", overlay, "-o", binary, "./tests/partition"); err != nil {
		return err
	}
	histories := make(chan string)
	for range 2 {
		go func() { histories <- history(binary) }()
	}
	first, second := <-histories, <-histories
	if first == "" {
		return errors.New("the seeded build cannot run a seed")
	}
	if first != second {
		return fmt.Errorf("two runs of one seed differ:\n%s\n%s", first, second)
	}
	return nil
}

// releaseOf returns "go1.26" for "go1.26.8".
func releaseOf(version string) string { return regexp.MustCompile(`^go\d+\.\d+`).FindString(version) }

func checkGo(version, goroot, moduleCache string) error {
	supportedGo := strings.Join(slices.Sorted(maps.Keys(releaseEdits)), " or ")
	switch {
	case releaseEdits[releaseOf(version)] == nil:
		return fmt.Errorf("it needs %s, and this is %s", supportedGo, version)
	case strings.HasPrefix(goroot, moduleCache+string(filepath.Separator)):
		return fmt.Errorf("go cannot overlay a toolchain that it has downloaded itself: install %s", supportedGo)
	}
	return nil
}

// history runs one seed, and returns the line with its hash. The run may fail, since dbdb may have a bug. A panic or a
// hang leaves no hash, so history then returns the last log line.
func history(binary string) (last string) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, binary, "-test.run=^TestSeed$", "-test.v", "-seed=1", "-report="+os.DevNull)
	output, _ := cmd.Output()
	for line := range strings.Lines(string(output)) {
		if strings.HasPrefix(line, "History:") || strings.HasPrefix(line, "time=") {
			last = strings.TrimSpace(line)
		}
	}
	return last
}

// run returns a command's output.
func run(name string, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.Command(name, args...)
	cmd.Stderr = &stderr
	output, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s", name, args[0], err, &stderr)
	}
	return string(output), nil
}
