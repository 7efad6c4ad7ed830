package source

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"
)

// Method is a method in a File.
type Method struct {
	File *File
	Decl *ast.FuncDecl
}

// Name returns the method's name, without its receiver.
func (m *Method) Name() string { return m.Decl.Name.Name }

// Receiver returns the name of the receiver's type, without a star.
func (m *Method) Receiver() string {
	return strings.TrimPrefix(types.ExprString(m.Decl.Recv.List[0].Type), "*")
}

// Line returns the line on which the body opens.
func (m *Method) Line() int { return m.File.positions.Position(m.Decl.Body.Lbrace).Line }

// Span returns the offsets at which the method begins, with its comment, and ends.
func (m *Method) Span() (from, to int) {
	begin := m.Decl.Pos()
	if m.Decl.Doc != nil {
		begin = m.Decl.Doc.Pos()
	}
	return m.File.Offset(begin), m.File.Offset(m.Decl.End())
}

// Text returns the whole method with its comment, and with Unix line ends.
func (m *Method) Text() string {
	from, to := m.Span()
	return strings.ReplaceAll(m.File.Text[from:to], "\r\n", "\n") + "\n"
}

// Header returns the text from the word func up to the opening brace.
func (m *Method) Header() string { return m.File.Between(m.Decl.Pos(), m.Decl.Body.Lbrace) }

// Body returns the lines between the braces.
func (m *Method) Body() string {
	body := m.File.Between(m.Decl.Body.Lbrace+1, m.Decl.Body.Rbrace)
	return strings.TrimLeft(body, "\r\n")
}

// LineFollowedByCode returns the line of a statement that is in the body but is not its last, or 0.
// It does not look into nested blocks.
func (m *Method) LineFollowedByCode(statement string) int {
	all := m.Decl.Body.List
	for k, s := range all {
		isLast := k == len(all)-1
		if !isLast && SameCode(m.File.Between(s.Pos(), s.End()), statement) {
			return m.File.positions.Position(s.Pos()).Line
		}
	}
	return 0
}

// Inputs returns the types of the receiver and of the parameters.
func (m *Method) Inputs() []string {
	return slices.Concat(typesOf(m.Decl.Recv), typesOf(m.Decl.Type.Params))
}

// Results returns the types of the results.
func (m *Method) Results() []string { return typesOf(m.Decl.Type.Results) }

// SameSignature reports whether two methods take and return the same types. The parameters' names may differ.
func (m *Method) SameSignature(other *Method) bool {
	return slices.Equal(m.Inputs(), other.Inputs()) && slices.Equal(m.Results(), other.Results())
}

// typesOf returns a type for each value in a list, so "a, b int" yields int twice.
func typesOf(fields *ast.FieldList) []string {
	if fields == nil {
		return nil
	}
	var all []string
	for _, field := range fields.List {
		for range max(1, len(field.Names)) {
			all = append(all, types.ExprString(field.Type))
		}
	}
	return all
}
