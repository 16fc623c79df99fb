package models

import (
	"maps"
	"slices"
	"strings"
)

// definitionTexts returns the definitions of a module by name, without comments and layout.
func definitionTexts(module string) map[string]string {
	code, _, _ := strings.Cut(blankComments(module), "\n====")
	texts := map[string]string{}
	units := append(reUnit.FindAllStringSubmatchIndex(code, -1), []int{len(code)})
	for i, at := range units[:len(units)-1] {
		if at[2] >= 0 {
			texts[code[at[2]:at[3]]] = strings.Join(strings.Fields(code[at[0]:units[i+1][0]]), " ")
		}
	}
	return texts
}

// copiedInto returns the names of the definitions that a module has kept from an original one of which it is a copy. It
// counts as a copy if it has more than half of that module's definitions.
func (r *revision) copiedInto(module string) (kept []string) {
	own := definitionTexts(module)
	names := slices.Collect(maps.Keys(own))
	for _, original := range r.modules {
		if !slices.ContainsFunc(names, func(name string) bool { return strings.Contains(original, "\n"+name) }) {
			continue
		}
		texts := definitionTexts(original)
		same := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return own[name] != texts[name] })
		if 2*len(same) > len(texts) && len(same) > 1 {
			kept = append(kept, same...)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(kept)))
}

// copied returns the IDs of the definitions that new modules have kept from a renamed copy of an original one.
func (e *Edit) copied() map[string]bool {
	ids := map[string]bool{}
	for _, module := range e.Modules {
		if e.before.modules[module] == "" {
			for _, name := range e.before.copiedInto(e.after.modules[module]) {
				ids[module+"!"+name] = true
			}
		}
	}
	return ids
}
