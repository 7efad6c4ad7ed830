package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// This file moves a test into Linux namespaces of its own. There the test can create network devices and firewall
// rules without being root on the machine, and without leaving anything behind.

// RerunInNamespaces runs the calling test again, in a child process with its own network, mounts and process IDs.
// The child's network and mounts are invisible outside, and all its processes end with this process.
//
// The child gets the environment variable env, given as NAME=value, and the command-line argument flag. The calling
// test fails or is skipped if the child does. The test is also skipped if the system forbids namespaces.
func RerunInNamespaces(t *testing.T, env, flag string) {
	var output bytes.Buffer
	child := rerunCommand(t, env, flag)
	child.Stdout = &output
	child.Stderr = os.Stderr
	child.SysProcAttr = ownNamespaces()

	// The kernel sends Pdeathsig when the thread that started the child ends, so this thread must outlive the child.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	err := child.Start()
	errno, isErrno := errors.AsType[syscall.Errno](err)
	if isErrno && slices.Contains(namespaceRefusals, errno) {
		skipVisibly(t, "cannot create namespaces: "+errno.Error()+"; "+sudoAdvice)
	}
	require.NoError(t, err)

	err = child.Wait()
	wasSkipped := strings.Contains(output.String(), "--- SKIP")
	switch {
	case err != nil:
		t.Fail() // The test continues, because the caller must still report the child's result.
	case wasSkipped:
		skipVisibly(t, skipReason.FindString(output.String()))
	}
	t.Log(&output)
}

// namespaceRefusals are the errors with which a system forbids namespaces, or says that it lacks them.
var namespaceRefusals = []syscall.Errno{syscall.EPERM, syscall.EACCES, syscall.ENOSYS, syscall.EINVAL, syscall.ENOSPC}

// skipReason finds the reason in the output of a skipped child. Each reason of this package begins with "cannot".
var skipReason = regexp.MustCompile("cannot .*")

// sudoAdvice ends the messages about a system that does not give the test enough rights.
const sudoAdvice = `if this system restricts user namespaces, put sudo env "PATH=$PATH" before the command`

// rerunCommand returns a command that runs this test binary with its present arguments, but only the test t.
func rerunCommand(t *testing.T, env, flag string) *exec.Cmd {
	// The flag -test.run takes one pattern for each level of subtests, so TestA/b becomes ^TestA$/^b$.
	exactName := "^" + strings.ReplaceAll(t.Name(), "/", "$/^") + "$"
	overrides := []string{
		"-test.run=" + exactName, "-test.count=1",
		"-test.v",                                   // Only verbose output shows a skip, and its reason.
		"-test.timeout=0",                           // If the parent times out, the child ends with it.
		"-test.testlogfile=", "-test.coverprofile=", // Only the parent may write these files.
		flag,
	}
	cmd := exec.Command("/proc/self/exe", slices.Concat(os.Args[1:], overrides)...)
	// The commands ip and nft are often in directories that are not on an ordinary user's path.
	path := "PATH=" + os.Getenv("PATH") + ":/usr/sbin:/sbin"
	cmd.Env = append(cmd.Environ(), env, path)
	return cmd
}

// ownNamespaces returns the attributes of a child that is root in new namespaces, and that dies with its parent.
func ownNamespaces() *syscall.SysProcAttr {
	attr := &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID,
		Pdeathsig:  syscall.SIGKILL,
	}
	const root = 0
	if os.Geteuid() != root { // An ordinary user can be root only inside a user namespace.
		attr.Cloneflags |= syscall.CLONE_NEWUSER
		attr.UidMappings = []syscall.SysProcIDMap{{ContainerID: root, HostID: os.Geteuid(), Size: 1}}
		attr.GidMappings = []syscall.SysProcIDMap{{ContainerID: root, HostID: os.Getegid(), Size: 1}}
	}
	return attr
}

// skipVisibly skips the test, and prints the reason. The reason of t.Skip would appear only with -v.
func skipVisibly(t *testing.T, reason string) {
	fmt.Fprintf(os.Stderr, "%s is skipped: %s\n", t.Name(), reason)
	t.SkipNow()
}
