package mutant

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/tests/testkit"
)

const header = `Rule: Figure 2,
  all of it.
How: It is empty.
Seen: Nothing works.
Script: a-word`

const twoEdits = header + `

File: raft/vote.go
Func: Raft.vote
Find:
	if term < r.term {
		return false
	}
Replace:

File: raft/vote.go
Find: limit = 5
Replace: limit = 1
`

const source = `package raft

const limit = 5

func (r *Raft) vote(term int) bool {
	if term < r.term { // A comment mentions limit = 5.
		return false
	}
	r.votes++

	r.term = term
	return r.votes < limit &&
		r.ready
}

func (q *queue[T]) vote() {
	q.votes++
	print("r.ready")
}
`

// inProject makes the working directory a project whose only file is raft/vote.go.
func inProject(t *testing.T, text string) {
	t.Chdir(t.TempDir())
	t.Setenv("GOTMPDIR", t.TempDir())
	require.NoError(t, os.Mkdir("raft", 0o700))
	testkit.WriteFile(t, "raft/vote.go", text)
}

func TestParseReadsHeaderAndEdits(t *testing.T) {
	m, err := Parse("all-wrong", twoEdits)
	require.NoError(t, err)
	assert.Equal(t, Mutant{
		Name:   "all-wrong",
		Header: header,
		Rule:   "Figure 2, all of it.",
		How:    "It is empty.",
		Seen:   "Nothing works.",
		Script: "a-word",
		Edits: []Edit{
			{File: "raft/vote.go", Func: "Raft.vote", Find: "if term < r.term {\n\t\treturn false\n\t}"},
			{File: "raft/vote.go", Find: "limit = 5", Replace: "limit = 1"},
		},
	}, m)
}

func TestParseRejectsMissingParts(t *testing.T) {
	for missing, want := range map[string]string{
		"Rule: ":               "all-wrong.mutant must begin with",
		"How: ":                "all-wrong.mutant must begin with",
		"Seen: ":               "all-wrong.mutant must begin with",
		twoEdits[len(header):]: "all-wrong.mutant must begin with",
		"File: raft/vote.go\n": "all-wrong.mutant, edit 1: an edit has the lines",
		"\t\t":                 "all-wrong.mutant, edit 1: an edit has the lines",
		"Replace: limit = 1\n": "all-wrong.mutant, edit 2: an edit has the lines",
	} {
		_, err := Parse("all-wrong", strings.Replace(twoEdits, missing, "", 1))
		assert.ErrorContains(t, err, want, "without %q", missing)
	}
}

func TestEditMatchesTokens(t *testing.T) {
	for name, c := range map[string]struct {
		edit          Edit
		before, after string
	}{
		"not in comments":    {Edit{Find: "limit=5", Replace: "limit=1"}, "const limit = 5", "const limit = 1"},
		"not in strings":     {Edit{Find: "r.ready", Replace: "true"}, "\tr.ready", "\ttrue"},
		"across comments":    {Edit{Find: "if term < r.term { return false }"}, source[strings.Index(source, "\tif"):strings.Index(source, "\tr.votes++")], ""},
		"across empty lines": {Edit{Find: "r.votes++\nr.term = term", Replace: "r.votes--"}, "r.votes++\n\n\tr.term = term", "r.votes--"},
		"across line breaks": {Edit{Find: "&& r.ready"}, " &&\n\t\tr.ready", ""},
		"in one method":      {Edit{Func: "queue.vote", Find: "votes++", Replace: "votes--"}, "q.votes++", "q.votes--"},
	} {
		got, err := c.edit.apply(source)
		require.NoError(t, err, name)
		assert.Equal(t, strings.Replace(source, c.before, c.after, 1), got, name)
	}
}

func TestErrorNamesTheMutantAndTheEdit(t *testing.T) {
	inProject(t, source)
	for want, edit := range map[string]Edit{
		"`r.vote` matches nowhere in raft/vote.go":                   {Find: "r.vote"},
		"`q.votes` matches nowhere in Raft.vote of raft/vote.go":     {Func: "Raft.vote", Find: "q.votes"},
		"`votes++` matches 2 times in raft/vote.go, on lines [9 17]": {Find: "votes++"},
		"raft/vote.go has no function vote":                          {Func: "vote", Find: "votes++"},
		"there is no code to find":                                   {Find: "// A comment"},
		"the replacement causes a syntax error":                      {Find: "r.ready", Replace: "("},
	} {
		edit.File = "raft/vote.go"
		m := Mutant{Name: "all-wrong", Edits: []Edit{{File: edit.File, Find: "= 5", Replace: "= 1"}, edit}}
		_, err := m.Overlay()
		assert.ErrorContains(t, err, "all-wrong.mutant, edit 2: "+want)
	}
	leftovers, err := os.ReadDir(os.Getenv("GOTMPDIR"))
	require.NoError(t, err)
	assert.Empty(t, leftovers)
}

func TestOverlayHonorsGOTMPDIR(t *testing.T) {
	inProject(t, source)

	dir, err := Mutant{}.Overlay()

	require.NoError(t, err)
	assert.Equal(t, os.Getenv("GOTMPDIR"), filepath.Dir(dir))
}

func TestDiffHasAHunkForEachDistantChange(t *testing.T) {
	inProject(t, source)
	m := Mutant{Edits: []Edit{
		{File: "raft/vote.go", Find: "= 5", Replace: "= 1\nconst spare = 2"},
		{File: "raft/vote.go", Find: "q.votes++"},
	}}
	diff, err := m.Diff()
	require.NoError(t, err)
	assert.Equal(t, []string{
		"--- a/raft/vote.go",
		"+++ b/raft/vote.go",
		"@@ -1,6 +1,7 @@",
		" package raft",
		" ",
		"-const limit = 5",
		"+const limit = 1",
		"+const spare = 2",
		" ",
		" func (r *Raft) vote(term int) bool {",
		" \tif term < r.term { // A comment mentions limit = 5.",
		"@@ -14,6 +15,5 @@",
		" }",
		" ",
		" func (q *queue[T]) vote() {",
		"-\tq.votes++",
		" \tprint(\"r.ready\")",
		" }",
		"",
	}, strings.Split(diff, "\n"))
}

func TestOverlayKeepsLineNumbersAndHidesSolutions(t *testing.T) {
	inProject(t, Disable(source, "vote"))
	testkit.WriteFile(t, "raft/"+StudentFile, "package raft\n")
	m, err := Parse("all-wrong", twoEdits)
	require.NoError(t, err)
	dir, err := m.Overlay()
	require.NoError(t, err)

	text, err := os.ReadFile(filepath.Join(dir, "overlay.json"))
	require.NoError(t, err)
	var overlay struct{ Replace map[string]string }
	require.NoError(t, json.Unmarshal(text, &overlay))
	root, err := os.Getwd()
	require.NoError(t, err)
	copyPath := filepath.Join(dir, "raft/vote.go")
	assert.Equal(t, map[string]string{
		filepath.Join(root, "raft/vote.go"):      copyPath,
		filepath.Join(root, "raft", StudentFile): "",
	}, overlay.Replace)

	mutated := testkit.ReadFile(t, copyPath)
	line := "//line " + filepath.Join(root, "raft/vote.go")
	assert.Contains(t, mutated, "const limit = 1\n"+line+":4\n\nfunc (r *Raft) vote(term int) bool {\n"+line+":9\n\tr.votes++\n")
}

func TestEditedFilesAreThoseThatTheStudentChanged(t *testing.T) {
	const (
		commit = "git -c user.name=test -c user.email= commit --allow-empty -m test; "
		stage  = "git add .; "
		edit   = "echo // edited >>raft/vote.go; "
	)
	edited := []string{"raft/vote.go"}
	for name, c := range map[string]struct {
		commands string
		want     []string
	}{
		"committed":                       {stage + commit, nil},
		"committed and edited":            {stage + commit + edit, edited},
		"committed, with a staged edit":   {stage + commit + edit + stage, edited},
		"committed, with a new file":      {stage + commit + "echo package raft >raft/new.go; " + stage, []string{"raft/new.go"}},
		"untracked":                       {commit, nil},
		"staged":                          {commit + stage, nil},
		"staged by name only":             {commit + "git add -N .", nil},
		"staged and edited":               {commit + stage + edit, edited},
		"staged without a commit":         {stage, nil},
		"staged without a commit, edited": {stage + edit, edited},
	} {
		t.Run(name, func(t *testing.T) {
			inProject(t, source)
			// The project is a folder in the student's own repository.
			testkit.RunGit(t, "git init; mkdir dbdb; mv raft dbdb; cd dbdb; "+c.commands)
			t.Chdir("dbdb")

			assert.Equal(t, c.want, EditedFiles())
		})
	}
}

func TestFunctionIsEditedOnlyIfItsCodeDiffers(t *testing.T) {
	commented := strings.Replace(source, "r.votes++", "r.votes++ // Count it.", 1)
	changed := strings.Replace(source, "r.votes++", "r.votes--", 1)

	assert.Empty(t, changedFunctions(source, commented))
	assert.Equal(t, []string{"Raft.vote"}, changedFunctions(source, changed))
	assert.Equal(t, []string{"Raft.vote", "queue.vote"}, changedFunctions("", source), "a new file")
}
