// Package mutant reads the patches of tests/mutants and applies them to copies of the files.
package mutant

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Mutant is dbdb with one broken rule.
type Mutant struct {
	Name   string
	Rule   string // of the paper, the thesis or DESIGN.md
	How    string // the code breaks it
	Seen   string // by a user; the first sentence does not give the rule away
	Script string // of tests/scripts, which depends on the rule; "" if there is none
	// Guarantee names the checker of tests/partition that must kill the mutant; "" if there is none.
	Guarantee string
	Patch     string // the whole file
	Files     []string
}

// Load reads the patches of a folder: those that are named, or all.
func Load(dir string, names []string) ([]Mutant, error) {
	if len(names) == 0 {
		paths, err := filepath.Glob(filepath.Join(dir, "*.patch"))
		if err != nil || len(paths) == 0 {
			return nil, fmt.Errorf("no mutants in %s: run this in the root of the project", dir)
		}
		for _, path := range paths {
			names = append(names, strings.TrimSuffix(filepath.Base(path), ".patch"))
		}
	}
	var mutants []Mutant
	for _, name := range names {
		text, err := os.ReadFile(filepath.Join(dir, name+".patch"))
		if err != nil {
			return nil, fmt.Errorf("no mutant %q; make mutant lists them", name)
		}
		m, err := parse(name, string(text))
		if err != nil {
			return nil, err
		}
		mutants = append(mutants, m)
	}
	return mutants, nil
}

var (
	header  = regexp.MustCompile(`(?s)^Rule: (.+?)\nHow: (.+?)\nSeen: (.+?)\n(?:Script: (\S+)\n)?(?:Guarantee: (\S+)\n)?\n--- a/`)
	patched = regexp.MustCompile(`(?m)^--- a/(.+)\n\+\+\+ b/(.+)$`)
)

func parse(name, text string) (Mutant, error) {
	parts := header.FindStringSubmatch(text)
	if parts == nil {
		return Mutant{}, fmt.Errorf("%s.patch must begin with Rule, How and Seen, an empty line and a diff", name)
	}
	line := func(s string) string { return strings.Join(strings.Fields(s), " ") }
	m := Mutant{Name: name, Rule: line(parts[1]), How: line(parts[2]), Seen: line(parts[3]), Script: parts[4], Guarantee: parts[5], Patch: text}
	for _, f := range patched.FindAllStringSubmatch(text, -1) {
		m.Files = append(m.Files, f[2])
	}
	return m, nil
}

// Symptom is the first sentence of what is seen.
func (m Mutant) Symptom() string {
	first, _, _ := strings.Cut(m.Seen, ". ")
	return strings.TrimSuffix(first, ".") + "."
}

// Packages are the folders of the files, as arguments of go test.
func (m Mutant) Packages() (dirs []string) {
	for _, f := range m.Files {
		if dir := "./" + filepath.ToSlash(filepath.Dir(f)); !slices.Contains(dirs, dir) {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// Overlay makes a directory with patched copies of the files, and overlay.json for go test. The lines
// of a patch may have moved since it was made. A student's solutions are left out.
func (m Mutant) Overlay() (dir string, err error) {
	root, err := os.Getwd()
	if err != nil {
		return "", err
	}
	if dir, err = os.MkdirTemp("", "mutant"); err != nil {
		return "", err
	}
	if dir, err = filepath.EvalSymlinks(dir); err != nil { // git compares the ceiling with the true path
		return "", err
	}
	replace := map[string]string{}
	for _, f := range slices.Concat(m.Files, filesWithExercises()) {
		text, err := os.ReadFile(filepath.Join(root, f))
		if err != nil {
			return "", err
		}
		to := filepath.Join(dir, f)
		if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
			return "", err
		}
		if err := os.WriteFile(to, []byte(Shipped(string(text))), 0o644); err != nil {
			return "", err
		}
		replace[filepath.Join(root, f)] = to
	}
	if err := m.apply(dir); err != nil {
		return "", err
	}
	for _, f := range m.Files {
		if err := keepLineNumbers(filepath.Join(root, f), filepath.Join(dir, f)); err != nil {
			return "", err
		}
	}
	for _, f := range StudentFiles(".") {
		replace[filepath.Join(root, f)] = "" // the build leaves it out
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	return dir, os.WriteFile(filepath.Join(dir, "overlay.json"), text, 0o644)
}

// apply applies the patch to the copies in dir.
func (m Mutant) apply(dir string) error {
	git := exec.Command("git", "apply", "--whitespace=nowarn", "-")
	git.Dir = dir
	// If the temporary directory is in a repository, git would apply the patch there.
	git.Env = append(os.Environ(), "GIT_CEILING_DIRECTORIES="+filepath.Dir(dir))
	git.Stdin = strings.NewReader(m.Patch)
	if out, err := git.CombinedOutput(); err != nil {
		return fmt.Errorf("%s.patch does not apply: %s", m.Name, bytes.TrimSpace(out))
	}
	return nil
}

// keepLineNumbers gives the lines below the change their numbers in the shipped file: the playground
// shows that file.
func keepLineNumbers(shipped, broken string) error {
	before, err := os.ReadFile(shipped)
	if err != nil {
		return err
	}
	after, err := os.ReadFile(broken)
	if err != nil {
		return err
	}
	old, lines := strings.SplitAfter(Shipped(string(before)), "\n"), strings.SplitAfter(string(after), "\n")
	same := 0 // lines at the end
	for same < min(len(old), len(lines)) && old[len(old)-1-same] == lines[len(lines)-1-same] {
		same++
	}
	number := fmt.Sprintf("//line %s:%d\n", filepath.Base(shipped), len(old)-same+1)
	return os.WriteFile(broken, []byte(strings.Join(slices.Insert(lines, len(lines)-same, number), "")), 0o644)
}
