package main

import (
	"go/ast"
	"go/parser"
	"go/scanner"
	"go/token"
	"go/types"
	"strings"
)

// source is a parsed Go file. Its tree is partial if the student saved it with syntax errors.
type source struct {
	path, text string
	tree       *ast.File
	positions  *token.FileSet
	err        error
}

func parse(path, text string) *source {
	s := &source{path: path, text: text, positions: token.NewFileSet()}
	s.tree, s.err = parser.ParseFile(s.positions, path, text, parser.ParseComments|parser.SkipObjectResolution)
	return s
}

// method is a method in a source.
type method struct {
	*source
	*ast.FuncDecl
}

func (s *source) methods() (all []method) {
	for _, d := range s.tree.Decls {
		if f, ok := d.(*ast.FuncDecl); ok && f.Recv != nil && len(f.Recv.List) == 1 && f.Body != nil {
			all = append(all, method{s, f})
		}
	}
	return all
}

// find returns the method that implements an exercise, or nil.
func (s *source) find(e *exercise) *method {
	for _, m := range s.methods() {
		if m.Name.Name == e.name && m.receiver() == e.empty.receiver() {
			return &m
		}
	}
	return nil
}

func (s *source) offset(p token.Pos) int {
	if !p.IsValid() { // the end of an unfinished function
		return len(s.text)
	}
	return min(s.positions.PositionFor(p, false).Offset, len(s.text))
}

func (s *source) between(from, to token.Pos) string { return s.text[s.offset(from):s.offset(to)] }

func (m method) line() int { return m.positions.Position(m.Body.Lbrace).Line }

func (m method) receiver() string {
	return strings.TrimPrefix(types.ExprString(m.Recv.List[0].Type), "*")
}

// span returns where the method begins, with its comment, and where it ends.
func (m method) span() (from, to int) {
	begin := m.Pos()
	if m.Doc != nil {
		begin = m.Doc.Pos()
	}
	return m.offset(begin), m.offset(m.End())
}

func (m method) whole() string {
	from, to := m.span()
	return strings.ReplaceAll(m.text[from:to], "\r\n", "\n") + "\n"
}

func (m method) body() string {
	return strings.TrimLeft(m.between(m.Body.Lbrace+1, m.Body.Rbrace), "\r\n")
}

// signature returns the types of the receiver, the parameters and the results.
func (m method) signature() (in, out []string) {
	list := func(fields *ast.FieldList) (all []string) {
		if fields == nil {
			return nil
		}
		for _, f := range fields.List {
			for range max(1, len(f.Names)) {
				all = append(all, types.ExprString(f.Type))
			}
		}
		return all
	}
	return append(list(m.Recv), list(m.Type.Params)...), list(m.Type.Results)
}

// stubReturn returns the line of the stub's return if the student wrote code below it, or 0.
func (m method) stubReturn(e *exercise) int {
	for k, statement := range m.Body.List {
		if k+1 < len(m.Body.List) && sameCode(m.between(statement.Pos(), statement.End()), e.empty.body()) {
			return m.positions.Position(statement.Pos()).Line
		}
	}
	return 0
}

// sameCode reports whether two texts differ only in comments and layout.
func sameCode(a, b string) bool { return tokens(a) == tokens(b) }

func tokens(text string) string {
	var s scanner.Scanner
	var b strings.Builder
	s.Init(token.NewFileSet().AddFile("", -1, len(text)), []byte(text), nil, 0)
	for _, t, literal := s.Scan(); t != token.EOF; _, t, literal = s.Scan() {
		if t != token.SEMICOLON {
			b.WriteString(t.String() + literal + " ")
		}
	}
	return b.String()
}
