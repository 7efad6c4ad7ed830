package main

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"dbdb/tests/testkit/gotool"
)

// ownFiles are the handout's files that a student edits.
var ownFiles = []string{"raft.go", "disk.go", "snapshot.go", "members.go"}

// submission is a fresh handout with a student's files.
type submission struct {
	temp string // holds all files of the grading, and the caller removes it
	dir  string // is the handout's folder in temp
	// notes tell the student and the teacher what was graded, and what was not.
	notes string
}

func newSubmission(folder string) (*submission, error) {
	tops, err := findTops(folder)
	if err != nil {
		return nil, err
	}
	temp, err := gotool.MkdirTemp("raft-grade")
	if err != nil {
		return nil, err
	}
	top := filepath.Join(folder, tops[0])
	s := &submission{temp: temp, dir: filepath.Join(temp, "handout")}
	s.notes = fmt.Sprintf("The graded folder is %s.\n", top)
	if len(tops) > 1 {
		s.notes += fmt.Sprintf("Several folders have a raft.go. Only %s is graded.\n", tops[0])
	}
	err = s.fill(top)
	if err != nil {
		_ = os.RemoveAll(temp)
		return nil, err
	}
	return s, nil
}

// findTops returns the outermost folders with a raft.go, because students often submit a folder within a folder.
func findTops(folder string) (tops []string, err error) {
	_, err = os.ReadDir(folder)
	if err != nil {
		return nil, err
	}
	const maxDepth = 4
	for depth := range maxDepth {
		found, _ := fs.Glob(os.DirFS(folder), strings.Repeat("[^.]*/", depth)+"raft.go") // The pattern is valid.
		for _, name := range found {
			tops = append(tops, filepath.Dir(name))
		}
		if len(tops) > 0 {
			return tops, nil
		}
	}
	return []string{"."}, nil
}

// fill writes the handout, and adds the student's Go files, unless they are tests or would replace a given file.
func (s *submission) fill(top string) error {
	handout := gotool.Command(context.Background(), s.temp, "run", "-trimpath", "./tests/study/lab/handout", s.dir)
	output, err := handout.CombinedOutput()
	if err != nil {
		if fault := gotool.CheckBuild(s.temp, string(output), err); fault != nil {
			return fault
		}
		return fmt.Errorf("cannot write a handout; run this command in the project's root: %w\n%s", err, output)
	}
	missing := slices.Clone(ownFiles)
	files := os.DirFS(top)
	err = fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		isHidden := strings.HasPrefix(entry.Name(), ".") && name != "."
		if entry.IsDir() && (isHidden || name == "lab" || name == "vendor") {
			return fs.SkipDir
		}
		isCode := entry.Type().IsRegular() && strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go")
		isModule := entry.Type().IsRegular() && name == "go.mod"
		if isHidden || !(isCode || isModule) {
			return nil
		}
		missing = slices.DeleteFunc(missing, func(own string) bool { return own == name })
		return s.take(files, name)
	})
	if len(missing) > 0 {
		s.notes += fmt.Sprintf("The submission lacks %s.\n", strings.Join(missing, ", "))
	}
	return err
}

func (s *submission) take(files fs.FS, name string) error {
	text, err := fs.ReadFile(files, name)
	if err != nil {
		return err
	}
	target := filepath.Join(s.dir, name)
	given, err := os.ReadFile(target)
	isGiven := err == nil && !slices.Contains(ownFiles, name)
	if isGiven {
		if !slices.Equal(strings.Fields(string(given)), strings.Fields(string(text))) {
			s.notes += fmt.Sprintf("%s is a given file, so the changes to it are ignored.\n", name)
			if name == "go.mod" {
				s.notes += "Only the standard library is allowed.\n"
			}
		}
		return nil
	}
	err = os.MkdirAll(filepath.Dir(target), 0o755)
	if err != nil {
		return gotool.WriteFault(s.temp, err)
	}
	err = os.WriteFile(target, text, 0o644)
	return gotool.WriteFault(s.temp, err)
}

// compile returns the path of the test's program, or else a gotool.Fault or an error with the compiler's messages.
func (s *submission) compile(ctx context.Context, withRace bool) (string, error) {
	binary := filepath.Join(s.dir, "plain.exe") // Windows needs this ending.
	if withRace {
		binary = filepath.Join(s.dir, "race.exe")
	}
	// With -trimpath, all submissions share the compiled lab. With -p=1, the compilers fit a small memory.
	command := gotool.Command(ctx, s.temp, "test", "-c", "-trimpath", "-vet=off", "-p=1", fmt.Sprint("-race=", withRace), "-o", binary)
	command.Dir = s.dir
	command.Env = append(command.Environ(), "GOPROXY=off", "GOWORK=off")
	command.WaitDelay = time.Second
	output, err := command.CombinedOutput()
	if err == nil {
		return binary, nil
	}
	if ctx.Err() != nil {
		return "", ctx.Err()
	}
	if fault := gotool.CheckBuild(s.temp, string(output), err); fault != nil {
		return "", fault
	}
	return "", fmt.Errorf("%w\n%s", err, output)
}

// compileWithRace also starts the program, because some containers forbid the race detector's layout of memory.
func (s *submission) compileWithRace(ctx context.Context) (string, error) {
	binary, err := s.compile(ctx, true)
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, stepLimit)
	defer cancel()
	start := exec.CommandContext(ctx, binary, "-test.list=TestLab")
	start.Env = append(start.Environ(), "GORACE=atexit_sleep_ms=0 exitcode=0")
	return binary, start.Run()
}
