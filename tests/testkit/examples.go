package testkit

import (
	"flag"
	"testing"
)

// SkipExamplesIfShort makes -short skip a package's examples, and reports whether it has done so. TestMain calls it.
//
// An example runs in real time, and compares all that the process prints. So a slow machine, or a student's Println,
// would fail it.
func SkipExamplesIfShort() bool {
	flag.Parse()
	if !testing.Short() || flag.Lookup("test.skip").Value.String() != "" {
		return false
	}
	Must(flag.Set("test.skip", "^Example"))
	return true
}
