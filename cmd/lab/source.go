package lab

// This file reads the servers' source, for mistakes whose effects would point elsewhere. They can be harmless, so
// they only cause warnings.

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"strings"
)

// inspectSource visits each piece of the source in the working directory, where go test runs the test.
func inspectSource(visit func(place string, piece ast.Node)) {
	paths, _ := filepath.Glob("*.go") // The pattern is valid.
	for _, path := range paths {
		positions := token.NewFileSet()
		file, err := parser.ParseFile(positions, path, nil, 0)
		if err != nil || strings.HasSuffix(path, "_test.go") {
			continue
		}
		for piece := range ast.Preorder(file) {
			visit(fmt.Sprintf("%s:%d", path, positions.Position(piece.Pos()).Line), piece)
		}
	}
}

func printWarnings() {
	inspectSource(func(place string, piece ast.Node) {
		switch piece := piece.(type) {
		case *ast.FuncDecl:
			if piece.Recv != nil && types.ExprString(piece.Recv.List[0].Type) == "Raft" {
				fmt.Printf("Warning: %s: %v gets a copy of the Raft, so its changes are lost. Write (r *Raft), and run go vet.\n", place, piece.Name)
			}
		case *ast.TypeSpec:
			fields, isStruct := piece.Type.(*ast.StructType)
			isMessage := strings.HasSuffix(piece.Name.Name, "Args") || strings.HasSuffix(piece.Name.Name, "Reply")
			if !isStruct || !isMessage {
				return
			}
			for _, field := range fields.Fields.List {
				for _, name := range field.Names {
					if !name.IsExported() {
						fmt.Printf("Warning: %s: the field %v of %v never arrives, because it does not begin with a capital.\n", place, name, piece.Name)
					}
				}
			}
		}
	})
}

func describeExits() (text string) {
	inspectSource(func(place string, piece ast.Node) {
		if call, isCall := piece.(*ast.CallExpr); isCall && types.ExprString(call.Fun) == "os.Exit" {
			text += fmt.Sprintf("\n      %s calls os.Exit", place)
		}
	})
	return text
}
