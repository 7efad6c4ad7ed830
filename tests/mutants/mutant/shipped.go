package mutant

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// With make learn, a student writes a function in the StudentFile of its package. The shipped
// function stays where it is, under the blank name, so that it can be restored without git.

// StudentFile is the name of the file that a student edits.
const StudentFile = "exercises.go"

// CoursePackages are the folders that have exercises.
var CoursePackages = []string{"raft", "raft/replica", "kvstore"}

// StudentFiles returns those that exist under root, relative to it.
func StudentFiles(root string) (files []string) {
	for _, dir := range CoursePackages {
		if _, err := os.Stat(filepath.Join(root, dir, StudentFile)); err == nil {
			files = append(files, dir+"/"+StudentFile)
		}
	}
	return files
}

var disabled = regexp.MustCompile(`(?m)^(func \(\w+ \*\w+\) )_(\(.*\{) // (\w+) is in ` + regexp.QuoteMeta(StudentFile))

// Disable gives a method in the text of a file the blank name.
func Disable(text, method string) string {
	header := regexp.MustCompile(`(?m)^(func \(\w+ \*\w+\) )` + method + `(\(.*\{)`)
	return header.ReplaceAllString(text, "${1}_${2} // "+method+" is in "+StudentFile)
}

// Shipped undoes Disable for all methods.
func Shipped(text string) string { return disabled.ReplaceAllString(text, "${1}${3}${2}") }

// EditedFiles returns the files of the core that differ from git's HEAD by more than the course's own changes. A
// forgotten edit there changes the verdicts of the course, and the lessons. Without git, it returns no files.
//
// If HEAD lacks the core, as when a download is staged but not committed, the staged files count as the shipped code.
func EditedFiles() []string {
	return editedAmong("raft/*.go", "kvstore/*.go", ":!raft/node", ":!kvstore/cluster")
}

// EditedFilesOfServer is like EditedFiles, but covers all code of a node, as the mutants do.
func EditedFilesOfServer() []string {
	return editedAmong("raft/*.go", "kvstore/*.go", "rpc/*.go", "httpapi/*.go", "cmd/dbdb/*.go")
}

// editedAmong returns the edited files that git's path patterns select.
func editedAmong(patterns ...string) (files []string) {
	selection := "HEAD"
	if !isCoreCommitted() {
		selection = "--diff-filter=a" // After git add -N, the index has a file's name but no text to compare.
	}
	diff := exec.Command("git", "diff", "--name-only", "--relative", selection, "--", ":!*_test.go", ":!*/"+StudentFile)
	diff.Args = append(diff.Args, patterns...)
	paths, _ := diff.Output()
	for path := range strings.FieldsSeq(string(paths)) {
		original, current := versions(path)
		if current != original {
			files = append(files, path)
		}
	}
	return files
}

// versions returns a file's text in git and on the disk, both without the course's own changes.
func versions(path string) (original, current string) {
	revision := "HEAD"
	if !isCoreCommitted() {
		revision = "" // Without a revision, git reads its index.
	}
	inGit, _ := exec.Command("git", "show", revision+":./"+path).Output()
	onDisk, _ := os.ReadFile(path)
	return Shipped(string(inGit)), Shipped(string(onDisk))
}

// EditedFunctions returns the functions of a file whose code differs from git's, by their FuncName. All functions
// of a StudentFile count as edited, even if the student has committed them.
func EditedFunctions(path string) []string {
	original, current := versions(path)
	if filepath.Base(path) == StudentFile {
		original = ""
	}
	return changedFunctions(original, current)
}

// changedFunctions compares two texts of a file. It ignores comments and white space.
func changedFunctions(original, current string) (names []string) {
	before := functionTokens(original)
	for name, tokens := range functionTokens(current) {
		if !slices.Equal(tokens, before[name]) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// functionTokens returns the tokens of each function in the text of a file, by the function's FuncName.
func functionTokens(text string) map[string][]string {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, "", text, parser.SkipObjectResolution)
	if err != nil {
		return nil
	}
	functions := map[string][]string{}
	for _, declaration := range file.Decls {
		if function, ok := declaration.(*ast.FuncDecl); ok {
			start, end := positions.Position(function.Pos()), positions.Position(function.End())
			functions[FuncName(function)], _ = tokenize(text[start.Offset:end.Offset])
		}
	}
	return functions
}

func isCoreCommitted() bool { return exec.Command("git", "cat-file", "-e", "HEAD:./raft").Run() == nil }

// DiffCommand returns the command that shows the edits in files that EditedFiles has returned.
func DiffCommand(files []string) string {
	if isCoreCommitted() {
		return "git diff HEAD -- " + strings.Join(files, " ")
	}
	return "git diff -- " + strings.Join(files, " ")
}

// filesWithExercises returns the files that have a disabled method.
func filesWithExercises() (files []string) {
	for _, dir := range CoursePackages {
		paths, _ := filepath.Glob(dir + "/[^.]*.go")
		for _, path := range paths {
			text, _ := os.ReadFile(path)
			if bytes.Contains(text, []byte(StudentFile)) && disabled.Match(text) { // The regular expression alone is slow.
				files = append(files, path)
			}
		}
	}
	return files
}
