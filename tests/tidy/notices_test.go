package tidy

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/tests/testkit"
)

// The licenses of Go and of the linked modules require that their text accompanies a compiled program. This file
// collects those texts into one NOTICES.txt for each program that we ship.
//
// The results are committed, because make install must work without Go, and because some packages of Go lack its LICENSE.

const noticesIntroduction = `This program contains dbdb, parts of Go, and the Go modules named below.
Each text follows the names of the files from which it was copied.
`

var noticeName = regexp.MustCompile(`(?i)^(licen[cs]e|copying|copyright|notice|patents)\b`)

func TestLintNoticesCoverWhatIsLinked(t *testing.T) {
	lintRoot(t, "Run go test ./tests/tidy -run Notices -rewrite, and check that each new license allows us to ship the code.")
	goRoot, err := exec.Command("go", "env", "GOROOT").Output()
	require.NoError(t, err)
	if !fileExists(strings.TrimSpace(string(goRoot)), "LICENSE") {
		t.Skip("this installation of Go has no LICENSE in GOROOT")
	}
	// The imports differ by platform. The manual describes a build for 32-bit ARM, and CI makes one for FreeBSD.
	packaged := strings.Fields(matches(`(?m)^TARGETS \?= (.+)$`, testkit.ReadFile(t, "Makefile"))[0])
	platforms := append(packaged, "linux/arm", "freebsd/amd64")

	files := map[string]string{
		"cmd/dbdb/package/NOTICES.txt": formatNotices(noticesOf(t, "./cmd/dbdb", platforms...)),
		// Go's license also covers the site's wasm_exec.js.
		"cmd/playground/page/NOTICES.txt": formatNotices(noticesOf(t, "./cmd/playground/core", "js/wasm")),
	}

	for file, want := range files {
		if *rewrite {
			require.NoError(t, os.WriteFile(file, []byte(want), 0o644))
		}
		assert.True(t, testkit.ReadFile(t, file) == want, "%s does not fit what is linked", file)
	}
}

// linkedPackage has the fields of go list that lead to a package's notices.
type linkedPackage struct {
	ImportPath string
	Dir        string
	Module     struct{ Path string } // The path is empty in the standard library.
}

// noticesOf returns the notices of all packages that a program links on any of the platforms. It maps a name such as
// golang.org/x/sys/LICENSE to the file's text.
func noticesOf(t *testing.T, program string, platforms ...string) map[string]string {
	t.Helper()
	packages := map[string]linkedPackage{}
	for _, platform := range platforms {
		for _, pkg := range linkedPackages(t, program, platform) {
			packages[pkg.ImportPath] = pkg
		}
	}
	notices := map[string]string{}
	for _, pkg := range packages {
		found := noticesAbove(t, pkg)
		require.NotEmpty(t, found, "%s has no license", pkg.ImportPath)
		maps.Copy(notices, found)
	}
	// This file says that it applies only with GOEXPERIMENT=boringcrypto.
	delete(notices, "go/src/crypto/internal/boring/LICENSE")
	return notices
}

func linkedPackages(t *testing.T, program, platform string) []linkedPackage {
	t.Helper()
	goos, goarch, _ := strings.Cut(platform, "/")
	list := exec.Command("go", "list", "-deps", "-buildvcs=false", "-json=ImportPath,Dir,Module", program)
	list.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS="+goos, "GOARCH="+goarch)
	list.Stderr = t.Output()
	out, err := list.Output()
	require.NoError(t, err)

	var packages []linkedPackage
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var pkg linkedPackage
		require.NoError(t, decoder.Decode(&pkg))
		packages = append(packages, pkg)
	}
	return packages
}

// noticesAbove searches a package's folder, and each folder above it up to the root of its module or of Go. So it also
// finds the notices of code that a module has copied, such as the modules in Go's src/vendor.
func noticesAbove(t *testing.T, pkg linkedPackage) map[string]string {
	t.Helper()
	name, root := pkg.ImportPath, pkg.Module.Path
	if root == "" {
		name, root = "go/src/"+pkg.ImportPath, "go"
	}
	notices := map[string]string{}
	for dir := pkg.Dir; strings.HasPrefix(name, root); dir, name = filepath.Dir(dir), path.Dir(name) {
		entries, err := os.ReadDir(dir)
		require.NoError(t, err)
		for _, entry := range entries {
			file := entry.Name()
			if noticeName.MatchString(file) && !entry.IsDir() && path.Ext(file) != ".go" {
				notices[path.Join(name, file)] = testkit.ReadFile(t, filepath.Join(dir, file))
			}
		}
	}
	return notices
}

// formatNotices prints each text once, below the names of all files that have it. Our own license comes first.
func formatNotices(notices map[string]string) string {
	const ours = "dbdb/LICENSE"
	texts := []string{notices[ours]}
	namesOf := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(notices)) {
		text := notices[name]
		if !slices.Contains(texts, text) {
			texts = append(texts, text)
		}
		namesOf[text] = append(namesOf[text], name)
	}

	var out strings.Builder
	out.WriteString(noticesIntroduction)
	rule := strings.Repeat("=", 80)
	for _, text := range texts {
		fmt.Fprintf(&out, "\n%s\n%s\n%s\n\n", rule, strings.Join(namesOf[text], "\n"), rule)
		// Git would convert a module's CRLF in the committed file.
		fmt.Fprintln(&out, strings.Trim(strings.ReplaceAll(text, "\r\n", "\n"), "\n"))
	}
	return out.String()
}
