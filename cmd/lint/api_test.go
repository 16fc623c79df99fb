package main

import (
	"flag"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"

	"purgelab/linearizability/suite"
)

var release = flag.String("release", "f78f623b", "the released `commit` whose API must keep working")

// TestReleasedAPI fails if a change breaks programs written against the release.
func TestReleasedAPI(t *testing.T) {
	suite.Integration(t)
	dir, archive := t.TempDir(), filepath.Join(t.TempDir(), "release.tar")
	for _, args := range [][]string{{"git", "-C", "../..", "archive", "-o", archive, *release}, {"tar", "-xf", archive, "-C", dir}} {
		out, err := exec.Command(args[0], args[1:]...).CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	for _, change := range incompatibleChanges(t, dir, "../..") {
		t.Error(change)
	}
}

// TestMovedTypes checks that a type may move behind an alias only if it keeps its fields and methods.
func TestMovedTypes(t *testing.T) {
	const (
		user    = `package user; import "purgelab/a"; func Use(a.T) {}`
		forward = `package a; import "purgelab/b"; type T = b.U; type S struct{ X int }`
		method  = `; func (U) M() {}`
	)
	old := writeModule(t, map[string]string{"user": user, "a": `package a; type T struct{ X int }; type S struct{ X int }; func (T) M() {}`})
	for _, c := range []struct{ a, b, want string }{
		{forward, `package b; type U struct{ X, Y int }` + method, ""},
		{forward, `package b; type U struct{ Y int }` + method, "T.X: removed"},
		{forward, `package b; type U struct{ X int }`, "M: removed"},
		{`package a; import "purgelab/b"; type T = b.U; type S = b.U`, `package b; type U struct{ X int }` + method, "changed from"},
	} {
		changes := incompatibleChanges(t, old, writeModule(t, map[string]string{"user": user, "a": c.a, "b": c.b}))
		require.Equal(t, c.want == "", len(changes) == 0, "%s: %v", c.b, changes)
		require.Contains(t, strings.Join(changes, "\n"), c.want)
	}
}

// A type that no program could name may move to a public package, but another type may not replace it.
func TestPublishedTypes(t *testing.T) {
	old := writeModule(t, map[string]string{
		"a":          `package a; import "purgelab/internal/b"; type T struct{ F b.U }`,
		"internal/b": `package b; type U struct{ X int }`,
	})
	for name, compatible := range map[string]bool{"U": true, "V": false} {
		current := writeModule(t, map[string]string{
			"a": `package a; import "purgelab/b"; type T struct{ F b.` + name + ` }`,
			"b": `package b; type U struct{ X int }; type V struct{ Y int }`,
		})
		changes := incompatibleChanges(t, old, current)
		require.Equal(t, compatible, len(changes) == 0, "%s: %v", name, changes)
	}
}

// writeModule creates a module with one file for each package, and returns its directory.
func writeModule(t *testing.T, sources map[string]string) string {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module purgelab\n\ngo 1.26\n"), 0o644))
	for name, source := range sources {
		require.NoError(t, os.MkdirAll(filepath.Join(dir, name), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name, "source.go"), []byte(source), 0o644))
	}
	return dir
}

func incompatibleChanges(t *testing.T, oldDir, newDir string) (changes []string) {
	old, current := loadAPI(t, oldDir), loadAPI(t, newDir)
	undoMoves(old, current)
	mergeUnnamablePackages(old, old)
	mergeUnnamablePackages(current, old)
	for _, c := range apidiff.ModuleChanges(old, current).Changes {
		if !c.Compatible {
			changes = append(changes, c.Message)
		}
	}
	return changes
}

// parseDeclarations replaces the body of each function by an endless loop. Checking the result is far quicker than compiling.
func parseDeclarations(files *token.FileSet, name string, text []byte) (*ast.File, error) {
	file, err := parser.ParseFile(files, name, text, parser.SkipObjectResolution)
	for _, d := range file.Decls {
		if f, ok := d.(*ast.FuncDecl); ok && f.Body != nil {
			f.Body.List = []ast.Stmt{&ast.ForStmt{Body: &ast.BlockStmt{}}}
		}
	}
	return file, err
}

// loadAPI type-checks the packages of a module that other programs can import.
func loadAPI(t *testing.T, dir string) *apidiff.Module {
	const mode = packages.NeedName | packages.NeedTypes | packages.NeedImports | packages.NeedDeps
	all, err := packages.Load(&packages.Config{Dir: dir, Mode: mode, ParseFile: parseDeclarations}, "./...")
	require.NoError(t, err)
	m := &apidiff.Module{Path: "purgelab"}
	for _, p := range all {
		require.Len(t, p.Errors, len(p.TypeErrors))
		for _, e := range p.TypeErrors {
			require.True(t, e.Soft, e) // such as an import that only a body has used
		}
		if p.Name != "main" && !slices.Contains(strings.Split(p.PkgPath, "/"), "internal") {
			m.Packages = append(m.Packages, p.Types)
		}
	}
	require.NotEmpty(t, m.Packages)
	return m
}

// undoMoves gives each type that has moved to a new package, and left an alias behind, its released
// package and name again. Such a move breaks no program, but apidiff identifies the types of other
// packages by those two, and would report every use. After undoMoves it compares the type's fields
// and methods. A type that was already in an internal package takes the alias's name in both versions.
// If two released types have become one, only one of them gets its name back.
func undoMoves(old, current *apidiff.Module) {
	released := map[string]*types.Package{}
	for _, p := range old.Packages {
		released[p.Path()] = p
	}
	for _, p := range current.Packages {
		if released[p.Path()] == nil {
			continue
		}
		for _, name := range p.Scope().Names() {
			was, _ := released[p.Path()].Scope().Lookup(name).(*types.TypeName)
			alias, _ := p.Scope().Lookup(name).(*types.TypeName)
			if was == nil || alias == nil || !alias.IsAlias() {
				continue
			}
			if !was.IsAlias() || rename(was, func(path string) bool { return strings.Contains(path, "/internal/") }) {
				rename(alias, func(path string) bool { return strings.HasPrefix(path, current.Path+"/") && released[path] == nil })
			}
		}
	}
}

// mergeUnnamablePackages moves into one package the other types of those packages of m that the release did not offer,
// because they were internal or did not exist. A program for the release can use such a type, but cannot name its package.
func mergeUnnamablePackages(m, release *apidiff.Module) {
	merged := types.NewPackage(m.Path+"/internal", "internal")
	unnamable := func(path string) bool {
		return strings.HasPrefix(path, m.Path+"/") && !slices.ContainsFunc(release.Packages, func(p *types.Package) bool { return p.Path() == path })
	}
	for _, p := range m.Packages {
		for _, imported := range importsThroughInternal(p) {
			for _, name := range imported.Scope().Names() {
				if t, _ := imported.Scope().Lookup(name).(*types.TypeName); t != nil && unnamable(t.Pkg().Path()) {
					*t = *types.NewTypeName(t.Pos(), merged, name, t.Type())
				}
			}
		}
	}
}

// importsThroughInternal returns the packages that p imports directly or through internal ones.
func importsThroughInternal(p *types.Package) []*types.Package {
	all := slices.Clone(p.Imports())
	for i := 0; i < len(all); i++ {
		for _, imported := range all[i].Imports() {
			if strings.Contains(all[i].Path(), "/internal/") && !slices.Contains(all, imported) {
				all = append(all, imported)
			}
		}
	}
	return all
}

// rename gives the type behind an alias the alias's package and name, if the path of its own package matches.
func rename(alias *types.TypeName, matches func(path string) bool) bool {
	named, _ := types.Unalias(alias.Type()).(*types.Named)
	if named == nil || named.Obj().Pkg() == nil || !matches(named.Obj().Pkg().Path()) {
		return false
	}
	*named.Obj() = *types.NewTypeName(alias.Pos(), alias.Pkg(), alias.Name(), named)
	return true
}
