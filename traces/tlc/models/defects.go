package models

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"purgelab/traces/internal/config"
)

// A defect switch takes effect through operator overrides, as spec/models/MCDefects.tla
// describes. This file derives them, so that a configuration or --set needs only the switch.

// overridden is the name of a set in TLC configuration files. A configuration injects a defect by
// replacing a correct TLA+ operator with a buggy version. The set lists the defects injected in this
// way.
const overridden = "Overridden"

var (
	reExtends = regexp.MustCompile(`\bEXTENDS\s+\w+(?:\s*,\s*\w+)*`)
	reVariant = regexp.MustCompile(`(?m)^([[:alnum:]]+)_(\w+)(?:\([^)]*\))?\s*==`)
)

// extendedOnly is a reading that drops comments, and does not follow instances.
func extendedOnly(text string) (code, imports string) {
	code = blankComments(text)
	return code, strings.Join(reExtends.FindAllString(code, -1), " ")
}

// A variant is a deliberately wrong version of a TLA+ operator, which a defect switch selects.
type variant struct{ module, switchName, operator string }

func (v variant) name() string { return v.switchName + "_" + v.operator }

// variantsOf returns the buggy versions of TLA+ operators that can be substituted to inject defects.
// It looks for them in the file MC<Name>Defects.tla, for the module named by the parameter "root"
// and for every module that it extends.
func variantsOf(dirs []string, root string) ([]variant, error) {
	files, err := moduleFiles(dirs)
	if err != nil {
		return nil, err
	}
	var candidates []string
	err = walkModules(dirs, root, extendedOnly, func(name, _ string) { candidates = append(candidates, "MC"+name+"Defects") })
	if err != nil {
		return nil, err
	}
	var variants []variant
	for _, module := range candidates {
		if files[module] == "" {
			continue
		}
		text, err := os.ReadFile(files[module])
		if err != nil {
			return nil, err
		}
		for _, match := range reVariant.FindAllStringSubmatch(blankComments(string(text)), -1) {
			variants = append(variants, variant{module, match[1], match[2]})
		}
	}
	return variants, nil
}

// matchSwitches makes the defect flags in a TLC configuration take effect. For each flag that is
// TRUE, it adds overrides that replace TLA+ operators with their buggy versions. It returns the new
// configuration and the modules that define those versions, or cfg unchanged if it is already consistent.
//
// The configuration's set Overridden names the defects that have overrides. If one of them is now
// switched off, its overrides are removed. All other existing overrides are kept.
func matchSwitches(cfg config.File, variants []variant) (matched config.File, modules []string) {
	had := reWord.FindAllString(cfg.Value(overridden), -1)
	want, obsolete := map[string]bool{}, map[string]bool{}
	overrides := map[string]string{} // by operator
	stale := false
	for _, v := range variants {
		on, listed := cfg.Value(v.switchName) == "TRUE", slices.Contains(had, v.switchName)
		stale, obsolete[v.name()] = stale || on != listed, on || listed
		if on {
			want[`"`+v.switchName+`"`], overrides[v.operator] = true, v.name()
			modules = append(modules, v.module)
		}
	}
	if !stale {
		return cfg, nil
	}
	removed := []string{overridden}
	for _, a := range cfg.Constants() {
		if obsolete[a.Value] {
			removed = append(removed, a.Name)
		}
	}
	matched = cfg.WithoutConstants(removed...)
	if len(want) > 0 {
		matched = matched.Set(overridden, "= {"+strings.Join(slices.Sorted(maps.Keys(want)), ", ")+"}")
	}
	for _, operator := range slices.Sorted(maps.Keys(overrides)) {
		matched = matched.With(fmt.Sprintf("CONSTANT %s <- %s", operator, overrides[operator]))
	}
	return matched, slices.Compact(modules)
}
