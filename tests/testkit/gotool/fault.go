package gotool

// This file tells a fault of the machine from a mistake in a student's code. That code can print anything, and the
// compiler quotes it. So a message about a full disk is only a reason to test the disk.

import (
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

const (
	// megabytesToBuild exceeds the temporary files of the largest build, which has -race and an empty build cache.
	// The go command deletes its files when it fails, so the folder that it has filled is no longer full.
	megabytesToBuild = 256
	// megabytesToRun is enough for the files in which a compiled program reports its results.
	megabytesToRun = 1
)

// Fault is an error of the machine, which says nothing about the code that was to be built or run.
type Fault struct{ problem, advice string }

func (f *Fault) Error() string { return f.problem + ". " + f.advice }

// IsFault reports whether err is a Fault, or wraps a Fault.
func IsFault(err error) bool {
	_, isFault := errors.AsType[*Fault](err)
	return isFault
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
	if errors.Is(err, fs.ErrPermission) {
		return &Fault{
			problem: fmt.Sprintf("programs cannot run from the temporary folder %s (permission denied)", filepath.Dir(dir)),
			advice:  "Set GOTMPDIR to another folder",
		}
	}
	if fault := CheckFolder(dir); fault != nil {
		return fault
	}
	return &Fault{problem: fmt.Sprintf("a program could not start (%v)", err), advice: "Try again"}
}

// CheckFolder returns a Fault if dir is full, cannot be written, or forbids programs. A program that has ended
// without a result is to blame only if CheckFolder returns nil.
func CheckFolder(dir string) error {
	probe, err := writeProbe(dir, megabytesToRun)
	defer os.Remove(probe)
	if err != nil {
		return WriteFault(dir, err)
	}
	// The probe is no valid program, but the system checks the permission before the format.
	err = exec.Command(probe).Run()
	if errors.Is(err, fs.ErrPermission) {
		return StartFault(dir, err)
	}
	return nil
}

var (
	noRoom = regexp.MustCompile(`(?i)no space left on device|dis[ck] quota exceeded`)
	// sourceError captures the first word of a message about a line of Go.
	sourceError = regexp.MustCompile(`(?m)^.*?\.go:\d+(?::\d+)?: (\S+)`)
	killedTool  = regexp.MustCompile(`(?m)^.*\b(?:compile|link|asm|cgo): signal: killed$`)
)

// CheckBuild returns a Fault if the machine explains why a Command in dir has failed with this output and error.
// It returns nil if the code is to blame.
func CheckBuild(dir, output string, buildErr error) error {
	exit, hasStarted := errors.AsType[*exec.ExitError](buildErr)
	if !hasStarted {
		return &Fault{problem: fmt.Sprintf("the go command could not run (%v)", buildErr), advice: "Check that go version works"}
	}
	// With a full cache, the go command may reject a correct line, and say that a package "is not in std".
	cache := buildCache()
	if fault := checkCache(cache, megabytesToRun); fault != nil {
		return fault
	}
	if hasSourceError(output) {
		return nil
	}
	if !exit.Exited() || killedTool.MatchString(output) {
		return &Fault{problem: "a signal has killed the compiler", advice: "Check that the machine has enough free memory"}
	}
	if !noRoom.MatchString(output) {
		return CheckFolder(dir)
	}
	if strings.Contains(output, cache) {
		if fault := checkCache(cache, megabytesToBuild); fault != nil {
			return fault
		}
	}
	return WriteFault(dir, checkRoom(dir, megabytesToBuild))
}

func checkCache(cache string, megabytes int) error {
	if cache == "" {
		return &Fault{problem: "Go has no build cache", advice: "Set GOCACHE to a folder"}
	}
	if err := checkRoom(cache, megabytes); err != nil {
		return folderFault("Go's build cache "+cache, "GOCACHE", err)
	}
	return nil
}

// hasSourceError reports whether the compiler has rejected a line of Go.
func hasSourceError(output string) bool {
	for _, match := range sourceError.FindAllStringSubmatch(output, -1) {
		// A "fatal error" of the C compiler and an "internal compiler error" have a position even if the disk is full.
		if match[1] != "fatal" && match[1] != "internal" {
			return true
		}
	}
	return false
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

// checkRoom really writes, because a file system's count of free bytes ignores a user's quota.
func checkRoom(dir string, megabytes int) error {
	probe, err := writeProbe(dir, megabytes)
	_ = os.Remove(probe)
	return err
}

// writeProbe writes an executable file. The caller removes the file, even after an error.
func writeProbe(dir string, megabytes int) (path string, err error) {
	path = filepath.Join(dir, "probe-"+rand.Text())
	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o700)
	if err != nil {
		return path, err
	}
	block := make([]byte, 1<<20)
	_, _ = rand.Read(block[4:]) // Random bytes cannot be compressed, and four zeros begin no format of programs.
	for range megabytes {
		_, err = file.Write(block)
		if err != nil {
			_ = file.Close()
			return path, err
		}
	}
	return path, file.Close()
}
