package doctest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Example is a diff block in an entry of the reference. It holds two versions of one text.
type Example struct {
	// Wrong has the lines that begin with a minus sign or a space, and Right those with a plus sign or a space. Each
	// lacks that sign.
	Wrong, Right []string
}

// Examples returns the diff blocks of a Markdown text.
func Examples(t *testing.T, text string) (all []Example) {
	for _, block := range fencedBlock.FindAllStringSubmatch(text, -1) {
		if block[1] != "diff" {
			continue
		}
		var x Example
		for line := range strings.SplitSeq(strings.TrimSuffix(block[3], "\n"), "\n") {
			require.Regexp(t, `^[-+ ].`, line)
			if line[0] != '+' {
				x.Wrong = append(x.Wrong, line[1:])
			}
			if line[0] != '-' {
				x.Right = append(x.Right, line[1:])
			}
		}
		all = append(all, x)
	}
	return all
}

// Constants returns the string constants that the Go files below dir export with a type, as in "Class" or
// "broker.Class". It reads the source, so that a test also finds a constant that no list in the code has.
func Constants(t *testing.T, dir, typeName string) (values []string) {
	add := func(node ast.Node) bool {
		spec, ok := node.(*ast.ValueSpec)
		if !ok || !spec.Names[0].IsExported() || len(spec.Values) != 1 || nameOf(spec.Type) != typeName {
			return true
		}
		if text, ok := spec.Values[0].(*ast.BasicLit); ok {
			value, err := strconv.Unquote(text.Value)
			require.NoError(t, err)
			values = append(values, value)
		}
		return false
	}
	require.NoError(t, filepath.WalkDir(dir, func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err == nil {
			ast.Inspect(file, add)
		}
		return err
	}))
	require.NotEmpty(t, values, "%s has no constant of the type %s", dir, typeName)
	return values
}

func nameOf(typeExpr ast.Expr) string {
	switch x := typeExpr.(type) {
	case *ast.Ident:
		return x.Name
	case *ast.SelectorExpr:
		return nameOf(x.X) + "." + x.Sel.Name
	}
	return ""
}
