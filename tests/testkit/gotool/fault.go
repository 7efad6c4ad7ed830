package gotool

// This file tells a fault of the machine from a mistake in a student's code. That code can print anything, so its
// messages cannot decide. A control does: the shipped solution, built and run in the same way. If the control succeeds,
// the student's failure counts. Otherwise there is no grade, and the control's messages can be trusted for the cause.

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// Fault is an error of the machine, which says nothing about the code that was to be built or run.
type Fault struct {
	problem, advice string
	output          string // what a program has printed, if the problem has no known cause
}

func (f *Fault) Error() string {
	if f.output != "" {
		return f.problem + ":\n\n" + f.output + "\n\n" + f.advice
	}
	return f.problem + ". " + f.advice
}

// IsFault reports whether err is a Fault, or wraps a Fault.
func IsFault(err error) bool {
	_, isFault := errors.AsType[*Fault](err)
	return isFault
}

// Unexplained is a failure that may be the student's or the machine's. It counts only if a control succeeds.
type Unexplained struct{ Err error }

func (u Unexplained) Error() string { return u.Err.Error() }
func (u Unexplained) Unwrap() error { return u.Err }

// NeedsControl reports whether err is Unexplained.
func NeedsControl(err error) bool {
	_, isUnexplained := errors.AsType[Unexplained](err)
	return isUnexplained
}

// WasKilled reports whether a signal has ended a program, as the OOM killer does. A Go program that crashes exits
// with a code instead.
func WasKilled(err error) bool {
	exit, hasStarted := errors.AsType[*exec.ExitError](err)
	return hasStarted && !exit.Exited()
}

// WriteFault returns the Fault for a failed write to dir, which comes from MkdirTemp. A nil err returns nil.
func WriteFault(dir string, err error) error {
	if err == nil {
		return nil
	}
	return folderFault("the temporary folder "+filepath.Dir(dir), "GOTMPDIR", err)
}

func folderFault(folder, variable string, err error) error {
	if pathErr, hasPath := errors.AsType[*fs.PathError](err); hasPath {
		err = pathErr.Err // The file's random name would not help.
	}
	if noRoom.MatchString(err.Error()) {
		return &Fault{
			problem: fmt.Sprintf("%s has too little room (%v)", folder, err),
			advice:  fmt.Sprintf("Make room, or set %s to another folder", variable),
		}
	}
	return &Fault{
		problem: fmt.Sprintf("%s cannot be written (%v)", folder, err),
		advice:  fmt.Sprintf("Set %s to another folder", variable),
	}
}

// StartFault returns the Fault for a program in dir that could not start. None of the program's code has run.
func StartFault(dir string, err error) error {
	if fault := CheckFolder(dir); fault != nil {
		return fault
	}
	return &Fault{problem: fmt.Sprintf("a program could not start (%v)", err), advice: "Try again"}
}

// CheckFolder returns a Fault if dir is full, cannot be written, or forbids programs. The caller must first delete
// the files that a student's code has written.
func CheckFolder(dir string) error {
	probe, err := writeProbe(dir)
	defer os.Remove(probe)
	if err != nil {
		return WriteFault(dir, err)
	}
	// The probe is no valid program, but the system checks the permission before the format.
	err = exec.Command(probe).Run()
	if errors.Is(err, fs.ErrPermission) {
		return &Fault{
			problem: fmt.Sprintf("programs cannot run from the temporary folder %s (permission denied)", filepath.Dir(dir)),
			advice:  "Set GOTMPDIR to another folder",
		}
	}
	return nil
}

var (
	noRoom = regexp.MustCompile(`(?i)no space left on device|dis[ck] quota exceeded`)
	// sourceError captures the file and the first word of a message about a line of Go.
	sourceError = regexp.MustCompile(`(?m)^(.*?\.go):\d+(?::\d+)?: (\S+)`)
	killedTool  = regexp.MustCompile(`(?m)^.*\b(?:compile|link|asm|cgo): signal: killed$`)
)

// BuildError returns the error for a Command that has failed with this output. The error is a Fault, or else has the
// output as its text. It is Unexplained unless the output blames a line in a file for which isSubmitted is true.
func BuildError(output string, runErr error, isSubmitted func(file string) bool) error {
	if _, hasStarted := errors.AsType[*exec.ExitError](runErr); !hasStarted {
		return &Fault{problem: fmt.Sprintf("the go command could not run (%v)", runErr), advice: "Check that go version works"}
	}
	// With a full cache, the go command may reject a correct line, and say that a package "is not in std".
	if fault := checkCache(); fault != nil {
		return fault
	}
	messages := errors.New(cmp.Or(output, runErr.Error()))
	for _, match := range sourceError.FindAllStringSubmatch(output, -1) {
		file, firstWord := match[1], match[2]
		// An "internal compiler error" has a position even if the disk is full.
		if isSubmitted(file) && firstWord != "internal" {
			return messages
		}
	}
	if WasKilled(runErr) || killedTool.MatchString(output) {
		return &Fault{problem: "a signal has killed the compiler", advice: "Check that the machine has enough free memory"}
	}
	return Unexplained{messages}
}

// FindCause returns the Fault that explains why shipped code has failed in dir, or nil if it knows no cause.
func FindCause(dir string, failure error) error {
	if IsFault(failure) {
		return failure
	}
	// The go command deletes its files when it fails, so only its message shows that it has filled a folder.
	lack := noRoom.FindString(failure.Error())
	switch {
	case lack == "":
		return CheckFolder(dir)
	case strings.Contains(failure.Error(), buildCache()):
		return cacheFault(errors.New(lack))
	default:
		return WriteFault(dir, errors.New(lack))
	}
}

// ControlFault returns the Fault for a control that has failed in dir. A nil failure returns nil.
func ControlFault(dir string, failure error) error {
	if failure == nil {
		return nil
	}
	if cause := FindCause(dir, failure); cause != nil {
		return cause
	}
	return &Fault{
		problem: "even the shipped code fails here",
		output:  strings.TrimSpace(failure.Error()),
		advice:  "Check this machine's limits and free memory, and whether the shipped files are edited",
	}
}

func checkCache() error {
	cache := buildCache()
	if cache == "" {
		return &Fault{problem: "Go has no build cache", advice: "Set GOCACHE to a folder"}
	}
	probe, err := writeProbe(cache)
	defer os.Remove(probe)
	if err != nil {
		return cacheFault(err)
	}
	return nil
}

func cacheFault(err error) error {
	return folderFault("Go's build cache "+buildCache(), "GOCACHE", err)
}

// buildCache returns the folder of Go's build cache, or "" if there is none.
func buildCache() string {
	if cache := setting("GOCACHE"); cache != "" {
		return cache
	}
	parent, err := os.UserCacheDir()
	if err != nil {
		return ""
	}
	return filepath.Join(parent, "go-build")
}

// writeProbe writes an executable file of one megabyte, which is enough for a program's results. It really writes,
// because a file system's count of free bytes ignores a user's quota. The caller removes the file, even after an error.
func writeProbe(dir string) (path string, err error) {
	content := make([]byte, 1<<20)
	_, _ = rand.Read(content[4:]) // Random bytes cannot be compressed, and four zeros begin no format of programs.
	path = filepath.Join(dir, "probe-"+rand.Text())
	return path, os.WriteFile(path, content, 0o700)
}
