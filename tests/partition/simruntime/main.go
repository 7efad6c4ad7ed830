// Command simruntime builds the partition suite so that a seed repeats exactly, also in a debugger.
//
// In a testing/synctest bubble, time is deterministic, but Go's runtime still makes random choices: which goroutine
// runs next, which case a select takes, and in which order a map is visited. This command writes a build overlay
// that draws them from the seed, and that lets the suite interrupt goroutines where they synchronize. The overlay
// consists of edited copies of Go's files, which never change themselves. It also lets a seed shrink some of dbdb's
// sizes: see sizes.go.
//
// A choice must repeat between runs, but still vary between nodes. A constant would hide a state machine that is not
// deterministic. tests/partition/determinism_test.go checks both properties. One choice varies less than in Go: a
// goroutine's loops over one map have the same order until some goroutine starts or wakes up.
//
//	go run ./tests/partition/simruntime bin/partition.test
//
// It then runs one seed twice. If the hashes differ, or this version of Go is not supported, it says so and
// builds the suite without the overlay. A second argument names a further overlay, such as a mutant's. With it, the
// command fails rather than build without the seeded runtime.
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
	if len(os.Args) < 2 || len(os.Args) > 3 {
		fmt.Fprintln(os.Stderr, "usage, in the project's root: go run ./tests/partition/simruntime BINARY [OVERLAY]")
		os.Exit(2)
	}
	binary, err := filepath.Abs(os.Args[1])
	switch {
	case err != nil:
	case len(os.Args) == 3:
		err = buildExact(binary, os.Args[2])
	default:
		err = build(binary)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "simruntime:", err)
		os.Exit(1)
	}
}

func overlayDir(binary string) string { return filepath.Join(filepath.Dir(binary), "simruntime") }

func build(binary string) error {
	obstacle := buildExact(binary, "")
	if obstacle == nil {
		return nil
	}
	if err := os.RemoveAll(overlayDir(binary)); err != nil { // a debugger must not use it either
		return err
	}
	if _, err := runGo(nil, "test", "-c", "-o", binary, "./tests/partition"); err != nil {
		return err // The code does not compile, so the overlay is not to blame.
	}
	fmt.Fprintln(os.Stderr, "Exact replay is not available:", obstacle)
	fmt.Fprintln(os.Stderr, "Continuing without it: a seed selects the same faults, but timing varies. No goroutine is interrupted, and no failure is shrunk.")
	return nil
}

func buildExact(binary, baseOverlay string) error {
	settings, err := runGo(nil, "env", "GOVERSION", "GOROOT", "GOMODCACHE")
	if err != nil {
		return err
	}
	values := strings.Split(settings, "\n")
	version, goroot, moduleCache := values[0], values[1], values[2]
	if err := checkGo(version); err != nil {
		return err
	}
	dir := overlayDir(binary)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	goroot, err = outsideModuleCache(goroot, moduleCache, dir)
	if err != nil {
		return err
	}
	compile := func(withSizes bool) error {
		overlay, err := writeOverlay(releaseOf(version), filepath.Join(goroot, "src"), dir, baseOverlay, withSizes)
		if err != nil {
			return err
		}
		_, err = runGo([]string{"GOROOT=" + goroot}, "test", "-c", "-vet=off", "-overlay", overlay, "-o", binary, "./tests/partition")
		return err
	}
	fmt.Fprintln(os.Stderr, "Building with a seeded Go runtime. The first time, this takes a minute or two.")
	// An edit of dbdb may conflict with the edits of sizes.go. That must not cost the exact replay.
	if obstacle := compile(true); obstacle != nil {
		if err := compile(false); err != nil {
			return err
		}
		fmt.Fprintln(os.Stderr, "No seed will shrink dbdb's sizes until you update tests/partition/simruntime/sizes.go:", obstacle)
	}
	hashes := make(chan string)
	for range 2 {
		go func() { hashes <- hashOfRun(binary) }()
	}
	first, second := <-hashes, <-hashes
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

func checkGo(version string) error {
	if releaseEdits[releaseOf(version)] == nil {
		supportedGo := strings.Join(slices.Sorted(maps.Keys(releaseEdits)), " or ")
		return fmt.Errorf("it needs %s, and this is %s", supportedGo, version)
	}
	return nil
}

// outsideModuleCache returns a path to goroot that an overlay may name. The go command keeps a downloaded toolchain
// in the module cache, and rejects an overlay for any path there, so such a toolchain gets a symbolic link in dir.
func outsideModuleCache(goroot, moduleCache, dir string) (string, error) {
	if !strings.HasPrefix(goroot, filepath.Clean(moduleCache)+string(filepath.Separator)) {
		return goroot, nil
	}
	link := filepath.Join(dir, "_goroot") // The underscore hides the link from the pattern "./...".
	if err := os.RemoveAll(link); err != nil {
		return "", err
	}
	return link, os.Symlink(goroot, link)
}

// hashOfRun runs one seed, and returns the line with its hash. The run may fail, since dbdb may have a bug. A panic or a
// hang leaves no hash, so hashOfRun then returns the last log line.
func hashOfRun(binary string) (last string) {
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

// runGo runs the go command with further environment variables, and returns its output.
func runGo(env []string, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.Command("go", args...)
	cmd.Env = append(cmd.Environ(), env...)
	cmd.Stderr = &stderr
	output, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go %s: %w\n%s", args[0], err, &stderr)
	}
	return string(output), nil
}
