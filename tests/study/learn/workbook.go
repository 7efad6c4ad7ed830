package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strings"
	"time"

	"dbdb/tests/mutants/mutant"
)

// The course never deletes a student's work. Abandoned attempts go to the file with oldSuffix. The student's file gets
// pausedSuffix while the shipped code is restored.
const (
	oldSuffix    = ".old"
	pausedSuffix = ".paused"
)

// workbook is the state of the course. It consists of source files only.
type workbook struct {
	own     map[string]*source // the student's files that exist, by path
	shipped map[string]*source // the files of the exercises, with all functions enabled
}

// openWorkbook reads the files. It disables each shipped function that the student has defined and enables the rest,
// because an editor or git may have changed the files.
func openWorkbook() (*workbook, error) {
	w := &workbook{own: map[string]*source{}, shipped: map[string]*source{}}
	for _, file := range mutant.StudentFiles(".") {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		w.own[file] = parse(file, string(text))
	}
	onDisk, wanted := map[string]string{}, map[string]string{}
	for _, e := range exercises {
		if w.shipped[e.file] == nil {
			text, err := os.ReadFile(e.file)
			if err != nil {
				return nil, fmt.Errorf("%w: run this in the root of the project", err)
			}
			onDisk[e.file], wanted[e.file] = string(text), mutant.Shipped(string(text))
			w.shipped[e.file] = parse(e.file, wanted[e.file])
		}
		if w.started(e) != nil {
			wanted[e.file] = mutant.Disable(wanted[e.file], e.name)
		}
	}
	for file, text := range wanted {
		if text != onDisk[file] && w.syntaxError() == nil {
			if err := replaceFile(file, text); err != nil {
				return nil, err
			}
		}
	}
	return w, nil
}

// replaceFile is atomic, so that an interrupt cannot leave half a file.
func replaceFile(file, text string) error {
	if err := os.WriteFile(file+".new", []byte(text), 0o644); err != nil {
		return err
	}
	return os.Rename(file+".new", file)
}

func appendToFile(file, text string) error {
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}

func (w *workbook) syntaxError() error {
	for _, e := range exercises {
		for _, s := range []*source{w.own[e.studentFile()], w.shipped[e.file]} {
			if s != nil && s.err != nil {
				return s.err
			}
		}
	}
	return nil
}

// started returns an exercise's function in the student's file, or nil.
func (w *workbook) started(e *exercise) *method {
	if s := w.own[e.studentFile()]; s != nil {
		return s.find(e)
	}
	return nil
}

// solution returns the student's function, or nil. It may also be the shipped one, edited in place.
func (w *workbook) solution(e *exercise) *method {
	if m := w.started(e); m != nil {
		return m
	}
	if m := w.shipped[e.file].find(e); m != nil && !sameCode(m.body(), e.reference) {
		return m
	}
	return nil
}

func (w *workbook) isBegun(e *exercise) bool { return w.solution(e) != nil }

func (w *workbook) isEmpty(e *exercise) bool {
	m := w.solution(e)
	return m != nil && sameCode(m.body(), e.empty.body())
}

func (w *workbook) isWritten(e *exercise) bool { return w.isBegun(e) && !w.isEmpty(e) }

// isUntouched reports whether a function is identical to its stub, including comments.
func (w *workbook) isUntouched(e *exercise) bool {
	m := w.started(e)
	return m != nil && m.whole() == e.stub
}

// reached returns the last chapter that the student has begun.
func (w *workbook) reached() int {
	number := 1
	for _, e := range exercises {
		if w.isBegun(e) {
			number = e.number
		}
	}
	return number
}

const fileHeader = `package %s

// Your solutions. make learn appends each exercise here, and judges it whenever you save.
// You may add helpers and imports. What you print is shown beside the step that fails.
`

// importRaft returns the import that the signatures of a package's exercises need.
func importRaft(dir string) string {
	if dir == "raft" {
		return ""
	}
	return "\nimport \"dbdb/raft\"\n\nvar _ raft.Index // keeps the import in use\n"
}

// add appends the stub of an exercise to the student's file.
func (w *workbook) add(e *exercise) error {
	text := "\n" + e.stub
	if w.own[e.studentFile()] == nil {
		dir := path.Dir(e.file)
		text = fmt.Sprintf(fileHeader, path.Base(dir)) + importRaft(dir) + text
	}
	return w.reopen(appendToFile(e.studentFile(), text))
}

// remove takes a function out of the student's file, after saving a copy of any work in it.
func (w *workbook) remove(e *exercise) error {
	m := w.started(e)
	if m == nil {
		return nil
	}
	if !w.isUntouched(e) {
		if err := appendToFile(m.path+oldSuffix, "// Set aside on "+time.Now().Format(time.DateTime)+".\n\n"+m.whole()+"\n"); err != nil {
			return err
		}
	}
	from, to := m.span()
	return w.reopen(replaceFile(m.path, strings.TrimRight(m.text[:from], "\r\n")+m.text[to:]))
}

func (w *workbook) reopen(err error) error {
	if err != nil {
		return err
	}
	fresh, err := openWorkbook()
	if err == nil {
		*w = *fresh
	}
	return err
}

// pause restores the shipped code, and keeps the student's files for resume.
func pause() error {
	for _, file := range mutant.StudentFiles(".") {
		if err := move(file, file+pausedSuffix); err != nil {
			return err
		}
		fmt.Printf("Your work is in %s.\n", file+pausedSuffix)
	}
	_, err := openWorkbook()
	return err
}

// pausedFiles returns the student's files that pause has set aside, by their usual names.
func pausedFiles() (files []string) {
	for _, dir := range mutant.CoursePackages {
		file := dir + "/" + mutant.StudentFile
		if _, err := os.Stat(file + pausedSuffix); err == nil {
			files = append(files, file)
		}
	}
	return files
}

func resume() error {
	for _, file := range pausedFiles() {
		if err := move(file+pausedSuffix, file); err != nil {
			return err
		}
	}
	return nil
}

func move(from, to string) error {
	if _, err := os.Stat(to); !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("both %s and %s exist: delete the one that you do not need", from, to)
	}
	return os.Rename(from, to)
}
