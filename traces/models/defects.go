package models

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"purgelab/traces/tlc"
)

// A defect switch takes effect through operator overrides, as spec/models/MCDefects.tla
// describes. This file derives them, so that a configuration or --set needs only the switch.

// overridden is the name of a set in TLC configuration files. A configuration injects a defect by
// replacing a correct TLA+ operator with a buggy version. The set lists the defects injected in this
// way.
const overridden = "Overridden"

// rootWithDefects is the name of a generated TLA+ module that TLC checks in place of a model's own
// module. It extends that module and those that define the faulty operators of the defects.
const rootWithDefects = "ModelWithDefects"

var (
	reExtends = regexp.MustCompile(`\bEXTENDS\s+\w+(?:\s*,\s*\w+)*`)
	reVariant = regexp.MustCompile(`(?m)^([[:alnum:]]+)_(\w+)(?:\([^)]*\))?\s*==`)
)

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
	extended := func(text string) (string, string) {
		return "", strings.Join(reExtends.FindAllString(blankComments(text), -1), " ")
	}
	err = walkModules(dirs, root, extended, func(name, _ string) { candidates = append(candidates, "MC"+name+"Defects") })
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
// text and the modules that define those versions, or cfg unchanged if it is already consistent.
//
// The configuration's set Overridden names the defects that have overrides. If one of them is now
// switched off, its overrides are removed. All other existing overrides are kept.
func matchSwitches(cfg string, variants []variant) (text string, modules []string) {
	list := assignments(cfg)
	values := map[string]string{}
	for _, a := range list {
		values[a.name] = a.value
	}
	had := reWord.FindAllString(values[overridden], -1)
	want, obsolete := map[string]bool{}, map[string]bool{}
	overrides := map[string]string{} // by operator
	stale := false
	for _, v := range variants {
		on, listed := values[v.switchName] == "TRUE", slices.Contains(had, v.switchName)
		stale, obsolete[v.name()] = stale || on != listed, on || listed
		if on {
			want[`"`+v.switchName+`"`], overrides[v.operator] = true, v.name()
			modules = append(modules, v.module)
		}
	}
	if !stale {
		return cfg, nil
	}
	text = cfg
	for _, a := range slices.Backward(list) {
		if a.name == overridden || obsolete[a.value] {
			text = text[:a.from] + text[a.to:]
		}
	}
	if len(want) > 0 {
		text += fmt.Sprintf("\nCONSTANTS\n%s = {%s}\n", overridden, strings.Join(slices.Sorted(maps.Keys(want)), ", "))
	}
	for _, operator := range slices.Sorted(maps.Keys(overrides)) {
		text += fmt.Sprintf("%s <- %s\n", operator, overrides[operator])
	}
	return text, slices.Compact(modules)
}

// runWithSwitches is like tlc.Run, but first substitutes the faulty TLA+ operators of the defects
// that the configuration switches on.
func runWithSwitches(ctx context.Context, tool tlc.Tool, o tlc.Options) (*tlc.Result, error) {
	cfg, err := os.ReadFile(tlc.Locate(o.Dir, o.Config))
	if err != nil {
		return nil, err
	}
	dirs, root := searchPath(o.Dir, o.Module)
	variants, err := variantsOf(dirs, root)
	if err != nil {
		return nil, err
	}
	text, modules := matchSwitches(string(cfg), variants)
	if text == string(cfg) {
		return tlc.Run(ctx, tool, o)
	}
	scratch, err := os.MkdirTemp("", "purgelab-defects-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(scratch)
	// A user's module may not import the defect modules, so a generated root module extends both.
	module := fmt.Sprintf("---- MODULE %s ----\nEXTENDS %s\n====\n", rootWithDefects, strings.Join(append([]string{root}, modules...), ", "))
	o.Dir, o.Library, o.Module, o.Config = scratch, dirs, rootWithDefects+".tla", rootWithDefects+".cfg"
	for name, text := range map[string]string{o.Module: module, o.Config: text} {
		if err := os.WriteFile(filepath.Join(scratch, name), []byte(text), 0o666); err != nil {
			return nil, err
		}
	}
	return tlc.Run(ctx, tool, o)
}
