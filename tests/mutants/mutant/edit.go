package mutant

import (
	"errors"
	"fmt"
	"go/ast"
	"go/format"
	"go/parser"
	"go/scanner"
	"go/token"
	"slices"
	"strings"
)

// Edit replaces one piece of code.
type Edit struct {
	// File is relative to the root of the project.
	File string
	// Func limits the search to a function, such as "parse", or to a method, such as "Raft.check".
	// If Func is empty, the whole file is searched.
	Func    string
	Find    string
	Replace string
}

var errEditFormat = errors.New("an edit has the lines File, Func (optional), Find and Replace, in this order; further lines of code must be indented")

// span is the part text[start:end] of a text.
type span struct{ start, end int }

// apply returns the edited source. Go code is formatted by gofmt.
func (e Edit) apply(source string) (string, error) {
	if strings.HasSuffix(e.File, ".yaml") {
		if count := strings.Count(source, e.Find); count != 1 {
			return "", fmt.Errorf("`%s` matches %d times in %s", oneLine(e.Find), count, e.File)
		}
		return strings.Replace(source, e.Find, e.Replace, 1), nil
	}
	match, err := e.locate(source)
	if err != nil {
		return "", err
	}
	if e.Replace == "" {
		match = withEmptiedLines(source, match)
	}
	edited := source[:match.start] + e.Replace + source[match.end:]
	formatted, err := format.Source([]byte(edited))
	if err != nil {
		return "", fmt.Errorf("the replacement causes a syntax error: %s:%w", e.File, err)
	}
	return string(formatted), nil
}

// locate returns the only place where the source has the tokens of e.Find.
func (e Edit) locate(source string) (span, error) {
	wanted, _ := tokenize(e.Find)
	if len(wanted) == 0 {
		return span{}, errors.New("there is no code to find")
	}
	scope, err := e.scope(source)
	if err != nil {
		return span{}, err
	}
	tokens, spans := tokenize(source)
	var matches []span
	var lines []int
	for first := 0; first+len(wanted) <= len(tokens); first++ {
		last := first + len(wanted) - 1
		candidate := span{spans[first].start, spans[last].end}
		inScope := scope.start <= candidate.start && candidate.end <= scope.end
		if inScope && slices.Equal(tokens[first:last+1], wanted) {
			matches = append(matches, candidate)
			lines = append(lines, 1+strings.Count(source[:candidate.start], "\n"))
		}
	}
	where := e.File
	if e.Func != "" {
		where = e.Func + " of " + e.File
	}
	switch len(matches) {
	case 0:
		return span{}, fmt.Errorf("`%s` matches nowhere in %s; update Find to the current code, or undo your edit of that code", oneLine(e.Find), where)
	case 1:
		return matches[0], nil
	default:
		return span{}, fmt.Errorf("`%s` matches %d times in %s, on lines %v; name a Func, or find more code", oneLine(e.Find), len(matches), where, lines)
	}
}

// scope returns the part of the source that the edit searches.
func (e Edit) scope(source string) (span, error) {
	if e.Func == "" {
		return span{0, len(source)}, nil
	}
	function, positions, err := findFunction(e.File, source, e.Func)
	if err != nil {
		return span{}, err
	}
	return span{positions.Position(function.Pos()).Offset, positions.Position(function.End()).Offset}, nil
}

// findFunction parses the text of a file, and returns the function with this FuncName.
func findFunction(file, text, name string) (*ast.FuncDecl, *token.FileSet, error) {
	positions := token.NewFileSet()
	tree, err := parser.ParseFile(positions, file, text, parser.SkipObjectResolution)
	if err != nil {
		return nil, nil, err
	}
	for _, declaration := range tree.Decls {
		if function, ok := declaration.(*ast.FuncDecl); ok && FuncName(function) == name {
			return function, positions, nil
		}
	}
	return nil, nil, fmt.Errorf("%s has no function %s; a method is named Type.method", file, name)
}

// FuncName returns "name" for a function, and "Type.name" for a method.
func FuncName(function *ast.FuncDecl) string {
	if function.Recv != nil {
		// The first identifier in a receiver's type, such as *queue[T], is the type's name.
		for node := range ast.Preorder(function.Recv.List[0].Type) {
			if typeName, ok := node.(*ast.Ident); ok {
				return typeName.Name + "." + function.Name.Name
			}
		}
	}
	return function.Name.Name
}

// tokenize returns the Go tokens of a text, and where each token is. It skips comments, and the semicolons
// that Go inserts at the ends of lines.
func tokenize(text string) (tokens []string, spans []span) {
	file := token.NewFileSet().AddFile("", -1, len(text))
	var s scanner.Scanner
	s.Init(file, []byte(text), nil, 0)
	for {
		position, kind, literal := s.Scan()
		if kind == token.EOF {
			return tokens, spans
		}
		if kind == token.SEMICOLON && literal == "\n" {
			continue
		}
		if literal == "" { // The scanner returns no text for an operator.
			literal = kind.String()
		}
		start := file.Offset(position)
		tokens = append(tokens, literal)
		spans = append(spans, span{start, start + len(literal)})
	}
}

// withEmptiedLines widens a deletion to whole lines, if those lines hold no other code. Otherwise the
// deletion would leave an empty line behind, or a comment about the deleted code.
func withEmptiedLines(source string, deleted span) span {
	lineStart := strings.LastIndex(source[:deleted.start], "\n") + 1
	before := strings.TrimSpace(source[lineStart:deleted.start])
	restOfLine, nextLines, _ := strings.Cut(source[deleted.end:], "\n")
	after := strings.TrimSpace(restOfLine)
	if before == "" && (after == "" || strings.HasPrefix(after, "//")) {
		return span{lineStart, len(source) - len(nextLines)}
	}
	return deleted
}
