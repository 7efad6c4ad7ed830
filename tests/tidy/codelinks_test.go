package tidy

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"dbdb/tests/mutants/mutant"
)

var rewrite = flag.Bool("rewrite", false, "correct the line numbers in links to Go files")

var (
	// goLinks matches a link to a Go file of this repository. Its groups are the text, the file and the anchor.
	goLinks    = regexp.MustCompile(`\[([^\[\]]*)\]\(([^)\s:#]+\.go)(#[^)\s]*)?\)`)
	goName     = regexp.MustCompile("^`(\\w+(?:\\.\\w+){0,2})`$")
	lineAnchor = regexp.MustCompile(`^#L\d+$`)
)

// linkedName returns the Go name that is the text of a link, or "" if the text is anything else.
func linkedName(text string) string {
	match := goName.FindStringSubmatch(text)
	if match == nil || strings.HasSuffix(match[1], ".go") {
		return ""
	}
	return match[1]
}

// declarationLines returns the lines on which a Go file declares a function, method or type with this name.
// A method matches Type.method. It also matches its own name, unless a function or a type has that name.
// The name may begin with that of the package.
func declarationLines(t *testing.T, source, name string) []int {
	t.Helper()
	fset := token.NewFileSet()
	// Shipped restores the names of the functions that a student has replaced.
	file, err := parser.ParseFile(fset, "", mutant.Shipped(source), parser.SkipObjectResolution)
	require.NoError(t, err)
	name = strings.TrimPrefix(name, file.Name.Name+".")
	var methods []int
	for _, declaration := range file.Decls {
		switch d := declaration.(type) {
		case *ast.FuncDecl:
			line := fset.Position(d.Pos()).Line
			if mutant.FuncName(d) == name {
				return []int{line}
			}
			if d.Name.Name == name {
				methods = append(methods, line)
			}
		case *ast.GenDecl:
			for _, spec := range d.Specs {
				if s, ok := spec.(*ast.TypeSpec); ok && s.Name.Name == name {
					return []int{fset.Position(s.Pos()).Line}
				}
			}
		}
	}
	return methods
}

// A link such as [`Raft.Tick`](ticks.go#L12) names a declaration of that file. The line number is optional.
func TestLinksToCodeNameADeclaration(t *testing.T) {
	enterRoot(t)
	// A student's Println moves lines, and must fail no test.
	compareLines := !testing.Short() && len(mutant.StudentFiles(".")) == 0
	for path, doc := range documents(t) {
		corrected := goLinks.ReplaceAllStringFunc(doc, func(link string) string {
			want := checkGoLink(t, path, link)
			if want != link && compareLines && !*rewrite {
				t.Errorf("%s: %s should be %s; run make generate", path, link, want)
			}
			return want
		})
		if *rewrite && corrected != doc {
			require.NoError(t, os.WriteFile(path, []byte(corrected), 0o644))
		}
	}
}

// checkGoLink checks the name in a link of the document at path. It returns the link with the current line
// number, if the link has one.
func checkGoLink(t *testing.T, path, link string) string {
	t.Helper()
	parts := goLinks.FindStringSubmatch(link)
	text, file, anchor := parts[1], parts[2], parts[3]
	name := linkedName(text)
	if name == "" {
		assert.Empty(t, anchor, "%s: %s has a line number, so its text must be a Go name in backquotes", path, link)
		return link
	}
	source, err := os.ReadFile(filepath.Join(filepath.Dir(path), file))
	if !assert.NoError(t, err, "%s: %s", path, link) {
		return link
	}
	lines := declarationLines(t, string(source), name)
	switch {
	case len(lines) == 0:
		t.Errorf("%s: %s declares no function, method or type %s", path, file, name)
	case len(lines) > 1:
		t.Errorf("%s: %s declares several methods %s; write Type.%s", path, file, name, name)
	case anchor != "":
		return fmt.Sprintf("[%s](%s#L%d)", text, file, lines[0])
	}
	return link
}

func TestDeclarationLines(t *testing.T) {
	const source = `package p

// queue has a comment, which is not its line.
type queue[T any] struct{ size int }

func (q *queue[T]) push() {}
func (r *Raft) push()     {}
func (r *Raft) start()    {}
func start()              {}
func (r *Raft) vote() {
}
`
	for name, want := range map[string][]int{
		"queue":       {4},
		"queue.push":  {6},
		"push":        {6, 7},
		"start":       {9},
		"vote":        {10},
		"Raft.vote":   {10},
		"p.Raft.vote": {10},
		"q.Raft.vote": nil,
		"queue.vote":  nil,
		"size":        nil,
	} {
		assert.Equal(t, want, declarationLines(t, source, name), name)
		assert.Equal(t, want, declarationLines(t, mutant.Disable(source, "vote"), name), "%s during the course", name)
	}
}

// invariants returns the text of each invariant, by its name. The invariants are the pages' only headings of level 4.
func invariants(t *testing.T) map[string]string {
	texts := map[string]string{}
	for _, page := range []string{"DESIGN.md", "kvstore/DESIGN.md"} {
		sections := strings.Split(read(t, page), "\n#### ")[1:]
		require.NotEmpty(t, sections, page)
		for _, section := range sections {
			name, rest, _ := strings.Cut(section, "\n")
			require.NotContains(t, texts, name, "two invariants have one name")
			texts[name], _, _ = strings.Cut(rest, "\n#")
		}
	}
	return texts
}

// TestLinksLeadSomewhere and TestLinksToCodeNameADeclaration check the targets of these links.
func TestInvariantsLinkToCodeAndMutant(t *testing.T) {
	enterRoot(t)
	const function = "\\[`\\w+(\\.\\w+)?`\\]\\([\\w/.]+\\.go\\)"
	ending := regexp.MustCompile(`\nCode: ` + function + `(, ` + function + `)*\. Mutant: \[(?P<name>[\w-]+)\]\((\.\./)?(?P<file>\S+)\)\.\n$`)
	for invariant, text := range invariants(t) {
		match := ending.FindStringSubmatch(text)
		if match == nil {
			t.Errorf("invariant %q must end with links to its code and its mutant, as the others do", invariant)
			continue
		}
		name, file := match[ending.SubexpIndex("name")], match[ending.SubexpIndex("file")]
		assert.Equal(t, mutant.Catalog+"/"+name+".mutant", file, invariant)
	}
}

// Mutants, transcripts and comments cannot link to an invariant, so they quote its name.
func TestCitedInvariantsExist(t *testing.T) {
	enterRoot(t)
	known := invariants(t)
	var citations int
	walk(t, func(path string) {
		if !slices.Contains([]string{".mutant", ".txt", ".go"}, filepath.Ext(path)) {
			return
		}
		for _, cited := range matches(`[Ii]nvariant\s+"(\w[^"]+)"`, read(t, path)) {
			citations++
			name := strings.Join(strings.Fields(cited), " ")
			_, exists := known[name]
			assert.True(t, exists, "%s cites %q, which is no heading of DESIGN.md or kvstore/DESIGN.md", path, name)
		}
	})
	require.Greater(t, citations, len(known))
}

func TestCitedSectionsOfTheClientsPageExist(t *testing.T) {
	enterRoot(t)
	headings := matches(`(?m)^## (.+)`, read(t, "httpapi/client/README.md"))
	mutants, err := mutant.All()
	require.NoError(t, err)

	var cited []string
	for _, m := range mutants {
		cited = append(cited, matches(`Go client, "([^"]+)"`, m.Rule)...)
	}

	require.NotEmpty(t, cited)
	assert.Subset(t, headings, cited)
}
