package main

import (
	"go/ast"
	"path"
	"slices"
)

const outputPackage = "internal/output"

// changesFiles lists the functions that can destroy a file, by the name of their package.
var changesFiles = map[string][]string{
	"os":       {"Create", "OpenFile", "Remove", "RemoveAll", "Rename", "Truncate", "WriteFile"},
	"renameio": {"NewPendingFile", "TempFile", "WriteFile"},
}

// ownFiles lists the packages and files that change only files which no user names.
var ownFiles = []string{
	outputPackage,
	// Data directories and simulated disks.
	"cmd/purgelabd/...", "impl/...",
	// Support for tests.
	"cmd/internal/testsuite", "internal/doctest", "internal/overlay", "internal/suite",
	// Temporary directories that another function has made, and caches.
	"linearizability/probe/internal/adapter/...", "linearizability/probe/internal/fault/...",
	"linearizability/probe/internal/play/live/pool.go", "linearizability/probe/logtest", "linearizability/selfcheck/guards",
	"traces/tlc/archive.go", "traces/tlc/jvm.go", "traces/tlc/launcher.go", "traces/tlc/session.go", "traces/tlc/syntaxtree.go",
	"traces/tlc/models", "linearizability/run/spill.go",
	// An example that the reader copies to an empty directory, where it cannot import outputPackage.
	"docs/own-design",
}

// checkOutputs reports code that could replace or remove a user's file without the checks of
// outputPackage. It trusts ownFiles, and functions that make a temporary directory.
func checkOutputs(m *module, p *listed) ([]finding, error) {
	from := m.rel(p.ImportPath)
	if matchesAny(ownFiles, from) {
		return nil, nil
	}
	files, err := m.parse(p, p.GoFiles)
	if err != nil {
		return nil, err
	}
	var found []finding
	for i, file := range files {
		if slices.Contains(ownFiles, path.Join(from, p.GoFiles[i])) {
			continue
		}
		for _, decl := range file.Decls {
			if uses(decl, map[string][]string{"os": {"MkdirTemp"}}) != nil {
				continue
			}
			for _, use := range uses(decl, changesFiles) {
				found = append(found, m.at(use.Pos(), "output", "%s.%s can destroy a user's file; use %s, or list temporary files in ownFiles", use.X, use.Sel, outputPackage))
			}
		}
	}
	return found, nil
}

// uses returns the places below n that name one of the given functions.
func uses(n ast.Node, functions map[string][]string) (found []*ast.SelectorExpr) {
	for n := range ast.Preorder(n) {
		if s, ok := n.(*ast.SelectorExpr); ok {
			if pkg, ok := s.X.(*ast.Ident); ok && slices.Contains(functions[pkg.Name], s.Sel.Name) {
				found = append(found, s)
			}
		}
	}
	return found
}
