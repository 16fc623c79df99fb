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

// copied returns the IDs of the definitions that new modules have kept from a renamed copy of an original one. A module
// counts as such a copy if it has more than half of that module's definitions.
func (e *Edit) copied() map[string]bool {
	ids := map[string]bool{}
	for _, module := range e.Modules {
		if e.before.modules[module] != "" {
			continue
		}
		own := definitionTexts(e.after.modules[module])
		names := slices.Collect(maps.Keys(own))
		for _, original := range e.before.modules {
			if !slices.ContainsFunc(names, func(name string) bool { return strings.Contains(original, "\n"+name) }) {
				continue
			}
			var same []string
			texts := definitionTexts(original)
			for name, text := range texts {
				if own[name] == text {
					same = append(same, module+"!"+name)
				}
			}
			for _, id := range same {
				ids[id] = ids[id] || 2*len(same) > len(texts) && len(same) > 1
			}
		}
	}
	return ids
}
