package cluster

import (
	"cmp"
	"fmt"
	"runtime/debug"
	"strings"
)

// This file names the release.

// releaseNumber is in the source, because an archive of the source has no git tags. The Makefile
// reads this line.
const releaseNumber = "1.16.0"

// Release returns the release of this binary, followed by its commit if the build recorded one, as in
// 1.0.0+2564bd55988b.
func Release() string {
	build, _ := debug.ReadBuildInfo()
	return strings.TrimSuffix(releaseNumber+"+"+commitOf(build), "+")
}

// commitOf returns "" if the commit is unknown, or belongs to a program that only imports dbdb.
func commitOf(build *debug.BuildInfo) (commit string) {
	if build == nil || build.Main.Path != "dbdb" {
		return ""
	}
	// With a replace directive, go install records only a pseudo-version, such as
	// v1.2.1-0.20261231235959-2564bd55988b.
	module := cmp.Or(build.Main.Replace, &build.Main)
	if parts := strings.Split(module.Version, "-"); len(parts) > 2 {
		commit = parts[len(parts)-1]
	}
	for _, setting := range build.Settings {
		if setting.Key == "vcs.revision" {
			commit = fmt.Sprintf("%.12s", setting.Value)
		}
	}
	if strings.HasSuffix(module.Version, "+dirty") {
		commit += ".dirty"
	}
	return commit
}
