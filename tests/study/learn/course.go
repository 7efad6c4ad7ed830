package main

import (
	"embed"
	"io/fs"
	"path"
	"regexp"
	"strings"

	"dbdb/tests/mutants/mutant"
)

// A file in chapters has header lines, an empty line and the chapter's page. Each exercise follows
// after a line "== NAME", with its header lines, an empty line and the text that the student gets.
//
//go:embed chapters/*.txt testdata/reference.txt
var embedded embed.FS

type chapter struct {
	number    int
	name      string // of its file, for RULE=
	title     string
	lesson    string // of tests/scripts/00-lessons
	page      string
	exercises []*exercise
}

// exercise is a function to write.
type exercise struct {
	*chapter
	place  int // the index in exercises
	name   string
	alias  string // for RULE=
	file   string // of the shipped function
	paper  string // the section of the paper
	hint   string
	why    string // explains the reference's design
	puzzle string // the number of the playground's puzzle that lacks this rule
	stub   string // the specification, and the function with an empty body
	empty  method // the parsed stub

	// isOptional is set if the function is mostly bookkeeping: it teaches this code more than Raft.
	isOptional bool

	// reference is the shipped body. The judge needs a copy: the shipped file may be edited.
	reference string
}

var chapters, exercises = loadCourse()

func loadCourse() (chapters []*chapter, exercises []*exercise) {
	references := map[string]string{}
	for _, s := range sections(readEmbedded("testdata/reference.txt"))[1:] {
		references[s.title] = s.text
	}
	paths, _ := fs.Glob(embedded, "chapters/*.txt")
	for _, file := range paths {
		all := sections(readEmbedded(file))
		h, page := headers(all[0].text)
		_, name, _ := strings.Cut(strings.TrimSuffix(file, ".txt"), "-")
		c := &chapter{number: len(chapters) + 1, name: name, title: h["title"], lesson: h["lesson"], page: page}
		for _, s := range all[1:] {
			h, stub := headers(s.text)
			e := &exercise{
				chapter: c, place: len(exercises), name: s.title,
				alias: h["alias"], file: h["file"], paper: h["paper"], hint: h["hint"], why: h["why"], puzzle: h["puzzle"],
				stub: stub, empty: parse(file, "package p\n\n"+stub).methods()[0], reference: references[s.title],
				isOptional: h["optional"] == "yes",
			}
			c.exercises, exercises = append(c.exercises, e), append(exercises, e)
		}
		chapters = append(chapters, c)
	}
	return chapters, exercises
}

func readEmbedded(name string) string {
	text, err := embedded.ReadFile(name)
	if err != nil {
		panic(err)
	}
	return string(text)
}

type section struct{ title, text string }

var sectionLine = regexp.MustCompile(`(?m)^== `)

// sections splits a text at the lines "== TITLE". The first section has no title.
func sections(text string) (all []section) {
	for _, part := range sectionLine.Split("\n"+strings.ReplaceAll(text, "\r\n", "\n"), -1) {
		title, rest, _ := strings.Cut(part, "\n")
		all = append(all, section{title, strings.TrimRight(rest, "\n") + "\n"})
	}
	return all
}

// headers reads the lines "key: value" before the first empty line.
func headers(text string) (values map[string]string, rest string) {
	lines, rest, _ := strings.Cut(text, "\n\n")
	values = map[string]string{}
	for line := range strings.SplitSeq(lines, "\n") {
		key, value, _ := strings.Cut(line, ": ")
		values[key] = value
	}
	return values, rest
}

func (e *exercise) studentFile() string { return path.Dir(e.file) + "/" + mutant.StudentFile }
