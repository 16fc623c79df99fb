package models

import (
	"regexp"
	"strings"

	"purgelab/traces/internal/config"
)

// TLC accepts a value for every constant that a module declares, even if the model never uses it. A
// user who changes such a constant would take the result for a check of the new value. This file finds
// the names that a model can use. It works on words and ignores scopes, so when in doubt it counts a name
// as used.

// reUnit matches the start of a declaration, an assumption or a theorem, and that of a definition, whose
// name is the first group. Only definitions that start a line without indentation begin a unit.
var reUnit = regexp.MustCompile(`(?m)^(?:(?:LOCAL\s+)?(\w+)\s*(?:\([^()=]*\)|\[[^=\n]*\])?\s*==|` +
	`(?:CONSTANTS?|VARIABLES?|ASSUME|ASSUMPTION|THEOREM|EXTENDS|RECURSIVE)\b)`)

// Names returns the names on which model m of the specification in dir can depend.
func (m Model) Names(dir string) (map[string]bool, error) {
	cfg, err := m.readConfig(dir)
	if err != nil {
		return nil, err
	}
	dirs, root := searchPath(dir, m.Module)
	return namesRead(dirs, root, cfg)
}

// namesRead returns the names on which the formulas of a TLC configuration depend, after the
// configuration's replacements. The modules are root and those that it imports from dirs.
func namesRead(dirs []string, root string, cfg config.File) (map[string]bool, error) {
	uses := map[string][]string{} // the words of each definition
	var pending []string
	withoutComments := func(text string) (string, string) { return blankComments(text), imports(text) }
	err := walkModules(dirs, root, withoutComments, func(_, text string) {
		text, _, _ = strings.Cut(text, "\n====") // the end of the module
		units := append(reUnit.FindAllStringSubmatchIndex(text, -1), []int{len(text)})
		for i, u := range units[:len(units)-1] {
			name, body := "", text[u[1]:units[i+1][0]]
			if u[2] >= 0 {
				name = text[u[2]:u[3]]
				uses[name] = append(uses[name], reWord.FindAllString(body, -1)...)
			}
			// The body may end with definitions that reUnit misses, such as indented or infix ones, or
			// with an unnamed INSTANCE. Their words count as read, unless a LET can explain them.
			if strings.Count(body, "==") > 0 && !strings.Contains(body, "LET") || reUnnamedInstance.MatchString(body) {
				pending = append(pending, reWord.FindAllString(body, -1)...)
			}
		}
	})
	if err != nil {
		return nil, err
	}
	for _, a := range cfg.Constants() {
		uses[a.Name] = nil
		if a.Operator == "<-" {
			uses[a.Name] = []string{a.Value}
		}
	}
	return closure(append(pending, cfg.Names()...), func(name string) []string { return uses[name] }), nil
}

var reUnnamedInstance = regexp.MustCompile(`(?m)^(?:LOCAL\s+)?INSTANCE\b`)
