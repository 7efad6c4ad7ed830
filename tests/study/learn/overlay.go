package main

import (
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"dbdb/tests/mutants/mutant"
)

// In the judge's build, each exercise is a method that calls one of several functions: the reference, the student's
// solution, or a variant from the judge's tests. One binary can thus compare them.
//
// A solution is a plain function behind an indirect call. Editing it leaves the package's export data unchanged, so
// importers need no recompilation: see compiler.build.

// yours is the number of the student's solution. The variants of an exercise follow it.
const yours = 1

// overlay has the text of the files that the judge's build adds or replaces, by path.
type overlay map[string]string

// newOverlay instruments the packages. A workbook with syntax errors cannot be instrumented.
func newOverlay(w *workbook, variants map[*exercise][]string) (overlay, error) {
	o, generated := overlay{}, map[string]*dispatchers{}
	for _, dir := range mutant.CoursePackages {
		generated[dir] = &dispatchers{}
		o[dir+"/"+mutant.StudentFile] = "package " + path.Base(dir) + "\n"
		cases, _ := filepath.Glob("tests/study/learn/testdata/cases/" + path.Base(dir) + "/*.go")
		for _, file := range cases {
			text, err := os.ReadFile(file)
			if err != nil {
				return nil, err
			}
			o[dir+"/lab_"+path.Base(file)] = string(text)
		}
	}
	for _, e := range exercises {
		generated[path.Dir(e.file)].addExercise(e, w.solution(e) != nil, variants[e])
	}
	for _, s := range slices.Concat(slices.Collect(maps.Values(w.shipped)), slices.Collect(maps.Values(w.own))) {
		// Without the slash, the name would be relative to the temporary directory, and defeat Go's cache.
		o[s.path] = "//line /" + s.path + ":1:1\n" + strings.TrimPrefix(instrument(w, s, generated[path.Dir(s.path)]), byteOrderMark)
	}
	for dir, d := range generated {
		o[dir+dispatchFile] = fmt.Sprintf(dispatchHeader, path.Base(dir), importRaft(dir)) + d.methods + d.tables
	}
	return o, nil
}

// byteOrderMark is what some editors on Windows put at the start of a file. Go allows it only there.
const byteOrderMark = "\ufeff"

// dispatchFile comes first in its package, so that a student's imports do not change the order of all imports.
const dispatchFile = "/0dispatch.go"

// dispatchHeader imports the packages that solutions are likely to use, because a new import forces a full build.
const dispatchHeader = `package %s
import ("cmp"; "errors"; "fmt"; "maps"; "math"; "os"; "slices"; "sort"; "strings"; "time"; "dbdb/tests/study/learn/lab")
%s
var _, _, _, _, _ = cmp.Less[int], errors.New, fmt.Sprint, maps.Clone[map[int]int], math.Abs
var _, _, _, _, _ = os.Exit, slices.Sort[[]int], sort.Ints, strings.Cut, time.Now
`

// instrument turns the student's methods in a file into functions, and disables the shipped methods of
// the exercises. All lines keep their numbers.
func instrument(w *workbook, s *source, d *dispatchers) string {
	text := s.text
	for _, m := range slices.Backward(s.methods()) {
		var ofReceiver, own *exercise
		for _, e := range exercises {
			if path.Dir(e.file) == path.Dir(s.path) && e.empty.receiver() == m.receiver() {
				if ofReceiver = e; e.name == m.Name.Name {
					own = e
				}
			}
		}
		isHelper := own == nil && ofReceiver != nil && w.own[s.path] == s
		function := yoursPrefix + m.Name.Name
		if isHelper {
			function = yoursPrefix + qualifiedName(m)
			d.add(m, "0", []string{function})
		}
		switch {
		case isHelper, own != nil && w.solution(own) != nil && w.solution(own).source == s:
			receiver := m.between(m.Recv.Opening+1, m.Recv.Closing)
			if len(m.Recv.List[0].Names) == 0 {
				receiver = "_ " + receiver
			}
			text = text[:m.offset(m.Recv.Opening)] + function + "(" + receiver + ", " + text[m.offset(m.Type.Params.Opening)+1:]
		case own != nil:
			text = text[:m.offset(m.Name.Pos())] + "_" + text[m.offset(m.Name.End()):]
		}
	}
	return text
}

const yoursPrefix = "labYours_"

// qualifiedName includes the receiver, because two types may have methods of the same name.
func qualifiedName(m method) string { return m.receiver() + "_" + m.Name.Name }

// dispatchers is the generated code of a package. The methods come first, because their positions are
// part of the export data.
type dispatchers struct{ methods, tables string }

func (d *dispatchers) addExercise(e *exercise, isWritten bool, variants []string) {
	m := e.empty
	literal := func(body string) string {
		return "func(" + m.between(m.Recv.Opening+1, m.Recv.Closing) + ", " + m.between(m.Type.Params.Opening+1, m.Body.Lbrace) + "{\n" + body + "}"
	}
	functions := []string{literal(e.reference), "nil"}
	if isWritten {
		functions[yours] = yoursPrefix + e.name
	}
	for _, body := range variants {
		functions = append(functions, literal(body))
	}
	d.add(m, "*labSlot_"+e.name, functions)
	d.tables += fmt.Sprintf("var labSlot_%s = lab.Slot(%[1]q)\n", e.name)
}

// add generates a method with the signature of m, which calls the function at an index.
func (d *dispatchers) add(m method, index string, functions []string) {
	in, out := m.signature()
	var parameters, arguments []string
	for k, kind := range in {
		parameters, arguments = append(parameters, fmt.Sprintf("a%d %s", k, kind)), append(arguments, fmt.Sprintf("a%d", k))
		if strings.HasPrefix(kind, "...") {
			arguments[k] += "..."
		}
	}
	name := qualifiedName(m)
	results := "(" + strings.Join(out, ", ") + ")"
	call := fmt.Sprintf("labAll_%s[%s](%s)", name, index, strings.Join(arguments, ", "))
	if len(out) > 0 {
		call = "return " + call
	}
	d.methods += fmt.Sprintf("func (%s) %s(%s) %s { %s }\n", parameters[0], m.Name.Name, strings.Join(parameters[1:], ", "), results, call)
	table := fmt.Sprintf("[]func(%s) %s", strings.Join(in, ", "), results)
	d.tables += fmt.Sprintf("var labAll_%s %s\nfunc init() { labAll_%[1]s = %[2]s{%[3]s} }\n", name, table, strings.Join(functions, ", "))
}
