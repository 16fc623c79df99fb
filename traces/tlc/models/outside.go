package models

import (
	"maps"
	"slices"
)

// An outside model imports none of the built-in modules. Its author may leave out a step or a property on purpose, or
// know that a view is safe, and nothing here can tell that from a slip. TLC therefore checks its configuration as it is
// written, and only a search for a counterexample (suspicion.go) or the lack of any state overrules TLC's pass.

// minCopied is the number of equal definitions from which a module of another name can be a copy. Fewer, such as those of
// vars and Spec, are equal in unrelated modules too.
const minCopied = 5

// includes reports whether a module is one of the revision's, an edit of one, or a renamed copy. An unrelated module may
// have the name of a built-in one.
func (r *revision) includes(name, text string) bool {
	if was := r.modules[name]; was != "" {
		original, own := definitionTexts(was), definitionTexts(text)
		kept := slices.DeleteFunc(slices.Collect(maps.Keys(original)), func(name string) bool { return own[name] == "" })
		if 2*len(kept) >= len(original) {
			return true
		}
	}
	return len(r.copiedInto(text)) >= minCopied
}

// isOutside reports whether model m of the specification in dir imports no module of the revision.
func (r *revision) isOutside(dir string, m Model) bool {
	if listed, ok := r.model(m.Name); ok && listed.Module == m.Module {
		return false
	}
	outside := true
	dirs, root := searchPath(dir, m.Module)
	err := walkModules(dirs, root, verbatim, func(name, text string) { outside = outside && !r.includes(name, text) })
	return outside && err == nil // the model's check reports the error
}

// onlyOutside reports whether some of the plan's models import a module, and all of those are outside models.
func (p *Plan) onlyOutside(module string) bool {
	users := p.users(module, p.Models)
	return len(users) > 0 && !slices.ContainsFunc(users, func(m Model) bool { return !m.outside })
}
