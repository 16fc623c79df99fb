package main

import (
	"go/ast"
	"go/token"
	"slices"
)

// checkConditions reports each if or switch whose first clause hides an effect, as in
// "if cancel(); done". That clause may only declare or assign what the condition tests.
func checkConditions(m *module, p *listed) ([]finding, error) {
	files, err := m.parse(p, slices.Concat(p.GoFiles, p.CgoFiles, p.TestGoFiles, p.XTestGoFiles, p.IgnoredGoFiles))
	if err != nil {
		return nil, err
	}
	var found []finding
	for _, file := range files {
		for n := range ast.Preorder(file) {
			if clause := firstClause(n); clause != nil && !bindsValues(clause) {
				found = append(found, m.at(clause.Pos(), "condition", "the first clause may only use := or =; put this statement on its own line"))
			}
		}
	}
	return found, nil
}

// firstClause returns the statement before the semicolon of an if or a switch, or else nil.
func firstClause(n ast.Node) ast.Stmt {
	switch n := n.(type) {
	case *ast.IfStmt:
		return n.Init
	case *ast.SwitchStmt:
		return n.Init
	case *ast.TypeSwitchStmt:
		return n.Init
	}
	return nil
}

// bindsValues reports whether s is a declaration or a plain assignment. An assignment such as += is an update.
func bindsValues(s ast.Stmt) bool {
	a, ok := s.(*ast.AssignStmt)
	return ok && (a.Tok == token.DEFINE || a.Tok == token.ASSIGN)
}
