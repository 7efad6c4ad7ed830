package testkit

import (
	"os"
	"os/exec"
	"testing"
)

const ownMountsVariable = "TEST_HAS_OWN_MOUNTS"

// packageFolder is where go test has started this program, before any test changed the working directory.
var packageFolder, _ = os.Getwd()

// InOwnMounts repeats a top-level test in a child process with a mount namespace of its own. It returns true in the
// child, which may call Mount, and false in the parent. It skips the test if the system allows no such namespace.
// The child gets only the given test flags.
func InOwnMounts(t *testing.T, testFlags ...string) bool {
	if os.Getenv(ownMountsVariable) != "" {
		return true
	}
	flags := "-m"
	if os.Getuid() != 0 {
		flags = "-rm"
	}
	err := exec.Command("unshare", flags, "mount", "-t", "tmpfs", "tmpfs", t.TempDir()).Run()
	if err != nil {
		t.Skip("needs a mount namespace: ", err)
	}
	child := exec.Command("unshare", flags, os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
	child.Args = append(child.Args, testFlags...)
	child.Dir = packageFolder
	child.Env = append(child.Environ(), ownMountsVariable+"=1")
	output, err := child.CombinedOutput()
	if err != nil {
		t.Errorf("%v\n%s", err, output)
	}
	return false
}

// Mount returns an empty file system with the options of tmpfs, such as "size=3m" or "noexec". It needs InOwnMounts.
func Mount(t *testing.T, options string) string {
	if os.Getenv(ownMountsVariable) == "" {
		t.Fatal("Mount needs InOwnMounts")
	}
	dir := t.TempDir()
	Run(t, exec.Command("mount", "-t", "tmpfs", "-o", options, "tmpfs", dir))
	t.Cleanup(func() { _ = exec.Command("umount", dir).Run() })
	return dir
}
