package main

import (
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"slices"
)

// actionPackage declares the type Action, which names a step of a trace or a behaviour.
const actionPackage = "impl/observe"

// checkActions reports each string literal that is used as an action outside a constant declaration.
// The compiler accepts such a literal even if it is misspelt, and a check then never matches it.
func checkActions(m *module, p *listed) ([]finding, error) {
	if !m.reaches(p, m.path+"/"+actionPackage) {
		return nil, nil
	}
	var found []finding
	for path, names := range map[string][]string{
		p.ImportPath:           slices.Concat(p.GoFiles, p.CgoFiles, p.TestGoFiles),
		p.ImportPath + "_test": p.XTestGoFiles,
	} {
		files, err := m.parse(p, names)
		if err != nil {
			return nil, err
		}
		info := m.checkPartly(path, files)
		for _, file := range files {
			ast.Inspect(file, func(n ast.Node) bool {
				if literal, ok := n.(*ast.BasicLit); ok && m.namesAction(info.Types[literal]) {
					found = append(found, m.at(literal.Pos(), "action", "%s is a literal of type observe.Action; use a constant", literal.Value))
				}
				decl, ok := n.(*ast.GenDecl)
				return !ok || decl.Tok != token.CONST
			})
		}
	}
	return found, nil
}

// namesAction reports whether a literal is an action other than the empty one, which stands for none.
func (m *module) namesAction(literal types.TypeAndValue) bool {
	t, ok := types.Unalias(literal.Type).(*types.Named)
	return ok && t.String() == m.path+"/"+actionPackage+".Action" && constant.StringVal(literal.Value) != ""
}
