package replay

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Every function, method or type that a replay table names exists.
func TestCodePlacesAreThere(t *testing.T) {
	known := map[string]map[string]bool{} // by directory
	places := 0
	for module, rows := range replayed {
		for _, r := range rows {
			for location := range strings.SplitSeq(r.Code, "; ") {
				dir, names, named := strings.Cut(location, ": ")
				if known[dir] == nil {
					known[dir] = declared(t, filepath.Join("../..", dir))
				}
				for name := range strings.SplitSeq(names, ", ") {
					if !named {
						continue
					}
					places++
					require.True(t, known[dir][name], "%s, %s: %s has no %q", module, r.Action, dir, name)
				}
			}
		}
	}
	require.Positive(t, places)
}

// declared returns the types, functions and methods of a package. Methods appear as
// Type.Name and as Name.
func declared(t *testing.T, dir string) map[string]bool {
	t.Helper()
	out := map[string]bool{}
	files, err := os.ReadDir(dir)
	require.NoError(t, err)
	for _, e := range files {
		if !strings.HasSuffix(e.Name(), ".go") || strings.HasSuffix(e.Name(), "_test.go") {
			continue
		}
		f, err := parser.ParseFile(token.NewFileSet(), filepath.Join(dir, e.Name()), nil, parser.SkipObjectResolution)
		require.NoError(t, err)
		for _, d := range f.Decls {
			switch d := d.(type) {
			case *ast.FuncDecl:
				out[d.Name.Name] = true
				if d.Recv != nil {
					of := d.Recv.List[0].Type
					if p, ok := of.(*ast.StarExpr); ok {
						of = p.X
					}
					if id, ok := of.(*ast.Ident); ok {
						out[id.Name+"."+d.Name.Name] = true
					}
				}
			case *ast.GenDecl:
				for _, s := range d.Specs {
					if ts, ok := s.(*ast.TypeSpec); ok {
						out[ts.Name.Name] = true
					}
				}
			}
		}
	}
	return out
}
