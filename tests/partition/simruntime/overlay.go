package main

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// This file writes the overlay. An overlay is a JSON file that tells the go command to compile other files in place
// of some source files. Here, the other files are copies with the edits of edits.go and sizes.go, and a few new files.

// The overlay adds these files to Go's runtime, to its maps, and to the partition suite.
var (
	//go:embed runtime.go.txt
	runtimeFile string
	//go:embed maps.go.txt
	mapsFile string
	//go:embed partition.go.txt
	partitionFile string
)

// overlaySpec says which overlay to write.
type overlaySpec struct {
	goroot    string // Go is installed here.
	dir       string // The overlay and its copies go here.
	base      string // The edits apply on top of the overlay at this path, unless it is noOverlay.
	withSizes bool   // withSizes is set if the edits of sizes.go apply too.
}

// noOverlay is the base of an overlay that applies directly to the files on disk.
const noOverlay = ""

// overlayFile is the format of an overlay. Replace maps the path of a source file to the path of its replacement.
type overlayFile struct{ Replace map[string]string }

// sources maps the path of each edited or added file to its new text.
type sources map[string]string

// write writes the edited and added files, and returns the path to pass to go's -overlay flag.
func (s overlaySpec) write() (path string, err error) {
	texts, err := s.editedSources()
	if err != nil {
		return "", err
	}
	overlay := overlayFile{Replace: map[string]string{}}
	for file, text := range texts {
		replacement := filepath.Join(s.dir, nameOfCopy(file))
		if err := os.WriteFile(replacement, []byte(text), 0o644); err != nil {
			return "", err
		}
		overlay.Replace[file] = replacement
	}
	encoded, err := json.Marshal(overlay)
	if err != nil {
		return "", err
	}
	path = filepath.Join(s.dir, "overlay.json")
	return path, os.WriteFile(path, encoded, 0o644)
}

// nameOfCopy returns "runtime-proc.go.txt" for runtime/proc.go. The folder tells files of the same name apart. The
// suffix keeps the go command from taking the copies for a package of this module.
func nameOfCopy(file string) string {
	folder := filepath.Base(filepath.Dir(file))
	return folder + "-" + filepath.Base(file) + ".txt"
}

// editedSources returns the text of every file in the overlay. The working directory must be the project's root.
func (s overlaySpec) editedSources() (sources, error) {
	projectRoot, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	goSource := filepath.Join(s.goroot, "src")
	texts := sources{
		filepath.Join(goSource, "runtime/sim.go"):                   runtimeFile,
		filepath.Join(goSource, "internal/runtime/maps/sim.go"):     mapsFile,
		filepath.Join(projectRoot, "tests/partition/simruntime.go"): partitionFile,
	}
	if s.base != noOverlay {
		if err := texts.addOverlay(s.base); err != nil {
			return nil, err
		}
	}
	for _, e := range goEdits {
		if err := e.apply(goSource, texts); err != nil {
			return nil, fmt.Errorf("this version of Go: %w", err)
		}
	}
	if s.withSizes {
		if err := addSizes(projectRoot, texts); err != nil {
			return nil, err
		}
	}
	return texts, nil
}

// addOverlay adds the replacements of the existing overlay at path.
func (texts sources) addOverlay(path string) error {
	encoded, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	var overlay overlayFile
	if err := json.Unmarshal(encoded, &overlay); err != nil {
		return err
	}
	for file, replacement := range overlay.Replace {
		text, err := os.ReadFile(replacement)
		if err != nil {
			return err
		}
		texts[file] = string(text)
	}
	return nil
}

// read returns a file's text with the edits so far.
func (texts sources) read(file string) (string, error) {
	if text, isEdited := texts[file]; isEdited {
		return text, nil
	}
	original, err := os.ReadFile(file)
	return string(original), err
}

// edit replaces every occurrence of a text in some files of one folder.
type edit struct {
	files    string // files is a relative path, whose last element may have wildcards.
	old, new string
}

// apply edits the matching files below root, and stores the results in texts. It fails if no file has the old text,
// because the edit is then out of date.
func (e edit) apply(root string, texts sources) error {
	folder, pattern := filepath.Split(e.files)
	entries, err := os.ReadDir(filepath.Join(root, folder))
	if err != nil {
		return err
	}
	found := false
	for _, entry := range entries {
		matches, _ := filepath.Match(pattern, entry.Name()) // A malformed pattern matches nothing, which fails below.
		if !matches {
			continue
		}
		file := filepath.Join(root, folder, entry.Name())
		text, err := texts.read(file)
		if err != nil {
			return err
		}
		if strings.Contains(text, e.old) {
			texts[file] = strings.ReplaceAll(text, e.old, e.new)
			found = true
		}
	}
	if !found {
		return fmt.Errorf("there is no %q in %s", e.old, e.files)
	}
	return nil
}
