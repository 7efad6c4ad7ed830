// Package source finds the methods in a Go file, and compares pieces of code.
//
// This package is dbdb's own, and promises nothing to other programs.
package source

import (
	"go/ast"
	"go/parser"
	"go/scanner"
	"go/token"
	"strings"
)

// File is a parsed Go file. Its tree is partial if the student saved it with syntax errors.
type File struct {
	Path string
	Text string
	Err  error // the syntax errors, if any

	tree      *ast.File
	positions *token.FileSet
}

// Parse parses as much of a text as it can.
func Parse(path, text string) *File {
	f := &File{Path: path, Text: text, positions: token.NewFileSet()}
	f.tree, f.Err = parser.ParseFile(f.positions, path, text, parser.ParseComments|parser.SkipObjectResolution)
	return f
}

// Methods returns the methods that have a body, from top to bottom.
func (f *File) Methods() []*Method {
	var methods []*Method
	for _, decl := range f.tree.Decls {
		function, ok := decl.(*ast.FuncDecl)
		if !ok || function.Body == nil {
			continue
		}
		if function.Recv != nil && len(function.Recv.List) == 1 {
			methods = append(methods, &Method{File: f, Decl: function})
		}
	}
	return methods
}

// Find returns the method that has the same receiver type and name as another method, or nil.
func (f *File) Find(like *Method) *Method {
	for _, m := range f.Methods() {
		if m.Name() == like.Name() && m.Receiver() == like.Receiver() {
			return m
		}
	}
	return nil
}

// Offset converts a position to an index of Text.
func (f *File) Offset(p token.Pos) int {
	if !p.IsValid() { // An unfinished function ends with the file.
		return len(f.Text)
	}
	return min(f.positions.PositionFor(p, false).Offset, len(f.Text))
}

// Between returns the text from one position up to another.
func (f *File) Between(from, to token.Pos) string {
	return f.Text[f.Offset(from):f.Offset(to)]
}

// SameCode reports whether two texts differ only in comments and layout.
func SameCode(a, b string) bool { return tokens(a) == tokens(b) }

// tokens returns the tokens of a text, without comments and semicolons.
func tokens(text string) string {
	file := token.NewFileSet().AddFile("", -1, len(text))
	var s scanner.Scanner
	s.Init(file, []byte(text), nil, 0)
	var all strings.Builder
	for {
		_, kind, literal := s.Scan()
		if kind == token.EOF {
			return all.String()
		}
		if kind != token.SEMICOLON {
			all.WriteString(kind.String() + literal + " ")
		}
	}
}
