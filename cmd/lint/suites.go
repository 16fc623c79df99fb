package main

import (
	"go/ast"
	"slices"
	"strings"
)

const suitePackage = "internal/suite"

// checkSeed reports a package whose property tests would draw other cases in each run.
func checkSeed(m *module, p *listed) []finding {
	imports := slices.Concat(p.TestImports, p.XTestImports)
	if !slices.Contains(imports, "pgregory.net/rapid") || slices.Contains(imports, m.path+"/"+suitePackage) {
		return nil
	}
	return []finding{{File: m.rel(p.ImportPath), Rule: "seed", Text: "tests that use rapid must import " + suitePackage + ", which seeds them"}}
}

// checkSuites reports the ways in which a test could belong to no suite: it skips itself, it depends
// on -short, or a build constraint hides it.
func checkSuites(m *module, p *listed) ([]finding, error) {
	ignored := slices.DeleteFunc(slices.Clone(p.IgnoredGoFiles), func(name string) bool { return !strings.HasSuffix(name, "_test.go") })
	files, err := m.parse(p, slices.Concat(p.TestGoFiles, p.XTestGoFiles, ignored))
	if err != nil {
		return nil, err
	}
	var found []finding
	for _, file := range files {
		for _, group := range file.Comments {
			if tags, ok := strings.CutPrefix(group.List[0].Text, "//go:build "); ok && !slices.Contains(platformTags, tags) {
				found = append(found, m.at(group.Pos(), "suite", "no suite builds with %s; use %s", tags, suitePackage))
			}
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if f := selectsTests(n); f != nil {
				found = append(found, m.at(f.Pos(), "suite", "%s can leave a test out of every suite; use %s", f.Sel.Name, suitePackage))
			}
			return true
		})
	}
	return found, nil
}

// platformTags lists the build constraints that only choose a platform.
var platformTags = []string{"linux", "!linux", "unix"}

// selectsTests returns the function if n is testing.Short, or a statement that skips a test. A call of Skip whose
// result is used belongs to another type.
func selectsTests(n ast.Node) *ast.SelectorExpr {
	switch n := n.(type) {
	case *ast.SelectorExpr:
		if pkg, ok := n.X.(*ast.Ident); ok && pkg.Name == "testing" && n.Sel.Name == "Short" {
			return n
		}
	case *ast.ExprStmt:
		if call, ok := n.X.(*ast.CallExpr); ok {
			if f, ok := call.Fun.(*ast.SelectorExpr); ok && slices.Contains([]string{"Skip", "Skipf", "SkipNow"}, f.Sel.Name) {
				return f
			}
		}
	}
	return nil
}
