package mutant

import (
	"fmt"
	"path"
	"path/filepath"
	"slices"
)

// This file puts many mutants into one build, because compiling a mutant takes much longer than running it. Each
// edited function begins with a copy of its mutated body:
//
//	func (r *Raft) vote(a RequestVoteArgs) bool {
//		if selectedMutant == "vote-twice" { the mutated body }
//		the shipped body
//	}

// Selector is the environment variable that names the active mutant of a Combined build.
const Selector = "MUTANT"

// CanCombine reports whether all edits of the mutant are in functions.
func (m Mutant) CanCombine() bool {
	return !slices.ContainsFunc(m.Edits, func(e Edit) bool { return e.Func == "" })
}

// Combined is like Overlay, for several mutants without safeguards. CanCombine must be true for each of them, and
// none may change the signature of a function.
func Combined(mutants []Mutant) (dir string, err error) {
	base := Mutant{}.WithoutSafeguards()
	texts, err := base.texts()
	if err != nil {
		return "", err
	}
	for _, m := range mutants {
		for _, file := range m.Files() {
			if texts[file] == "" {
				texts[file], err = base.text(file)
				if err != nil {
					return "", err
				}
			}
			texts[file], err = m.addBranches(file, texts[file])
			if err != nil {
				return "", err
			}
			const declaration = "package %s\n\nimport \"os\"\n\nvar selectedMutant = os.Getenv(%q)\n"
			folder := path.Dir(file)
			texts[folder+"/selectedmutant.go"] = fmt.Sprintf(declaration, path.Base(folder), Selector)
		}
	}
	return newOverlay(texts)
}

// addBranches gives each function that the mutant edits in a file a branch with the mutated body.
func (m Mutant) addBranches(file, text string) (string, error) {
	mutated, err := m.WithoutSafeguards().text(file)
	if err != nil {
		return "", err
	}
	var done []string
	for _, e := range m.Edits {
		if e.File != file || slices.Contains(done, e.Func) {
			continue
		}
		done = append(done, e.Func)
		from, err := findBody(file, mutated, e.Func)
		if err != nil {
			return "", err
		}
		into, err := findBody(file, text, e.Func)
		if err != nil {
			return "", err
		}
		statements := from.position + mutated[from.start:from.end]
		if !from.hasResults {
			statements += "\nreturn"
		}
		branch := fmt.Sprintf("if selectedMutant == %q {%s\n};", m.Name, statements)
		text = text[:into.start] + branch + into.position + text[into.start:]
	}
	return text, nil
}

// body is the text between the braces of a function.
type body struct {
	span
	position   string // a line directive, which gives the text its line numbers wherever it stands
	hasResults bool
}

func findBody(file, text, name string) (body, error) {
	absolute, err := filepath.Abs(file)
	if err != nil {
		return body{}, err
	}
	function, positions, err := findFunction(file, text, name)
	if err != nil {
		return body{}, err
	}
	open := positions.Position(function.Body.Lbrace)
	end := positions.Position(function.Body.Rbrace)
	directive := fmt.Sprintf("/*line %s:%d*/", absolute, open.Line)
	return body{span{open.Offset + 1, end.Offset}, directive, function.Type.Results != nil}, nil
}
