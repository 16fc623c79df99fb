package models

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"sort"
)

// reActionHeader matches the comment that precedes each action in the TLA+ module of a design:
//
//	\* ACTION PurgeBegin
//	\* WHO    …
//
// Every action has one, so the headers are the list of all actions.
var reActionHeader = regexp.MustCompile(`(?m)^\s*\(?\\?\*+\s*ACTION:?\s+([A-Za-z_][A-Za-z0-9_]*)`)

// Actions returns the names of the actions in each TLA+ module in dir. It finds them by the comment
// "\* ACTION Name" that precedes each action in the specification.
func Actions(dir string) (map[string][]string, error) {
	files, err := filepath.Glob(filepath.Join(dir, "*.tla"))
	if err != nil {
		return nil, err
	}
	out := map[string][]string{}
	for _, f := range files {
		text, err := os.ReadFile(f)
		if err != nil {
			return nil, fmt.Errorf("actions: %w", err)
		}
		module := filepath.Base(f)
		module = module[:len(module)-len(".tla")]
		for _, m := range reActionHeader.FindAllSubmatch(text, -1) {
			out[module] = append(out[module], string(m[1]))
		}
		sort.Strings(out[module])
	}
	return out, nil
}

// Taken counts the states that each action generated in the passing models. Its keys have the form
// "Ordered!PurgeBegin".
func Taken(outcomes []Outcome) map[string]int64 {
	out := map[string]int64{}
	for _, o := range outcomes {
		if o.Result == nil || o.Got() != ExpectPass {
			continue
		}
		for _, c := range o.Result.Coverage {
			out[c.Module+"!"+c.Action] += c.Total
		}
	}
	return out
}
