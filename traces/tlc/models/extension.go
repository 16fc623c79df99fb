package models

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"purgelab/traces/internal/config"
	"purgelab/traces/tlc"
)

// extendedRoot is the name of a generated TLA+ module that TLC checks in place of a model's own
// module. It extends that module and those that define the faulty operators of the defects.
const extendedRoot = "ExtendedModel"

// An extension is text that is added to a model for one run.
type extension struct {
	definitions    string   // in TLA+
	config         string   // appended to the configuration
	dropSections   []string // the sections that the configuration loses
	dropProperties []string // the invariants and properties that it loses

	modules map[string]string // the texts of further modules, by name
}

// and returns the extension that makes the changes of both.
func (e extension) and(other extension) extension {
	modules := map[string]string{}
	maps.Copy(modules, e.modules)
	maps.Copy(modules, other.modules)
	return extension{
		e.definitions + other.definitions, strings.TrimSpace(e.config + "\n" + other.config),
		slices.Concat(e.dropSections, other.dropSections), slices.Concat(e.dropProperties, other.dropProperties), modules,
	}
}

// runExtended is like tlc.Run, but first substitutes the faulty TLA+ operators of the defects
// that the configuration switches on, and adds the extension e.
func runExtended(ctx context.Context, tool tlc.Tool, o tlc.Options, e extension) (*tlc.Result, error) {
	cfg, err := config.Read(tlc.Locate(o.Dir, o.Config))
	if err != nil {
		return nil, err
	}
	dirs, root := searchPath(o.Dir, o.Module)
	variants, err := variantsOf(dirs, root)
	if err != nil {
		return nil, err
	}
	matched, modules := matchSwitches(cfg, variants)
	text := matched.Without(e.dropSections...).Unlist(e.dropProperties...).With(e.config).String()
	if text == cfg.String() {
		return tlc.Run(ctx, tool, o)
	}
	scratch, err := os.MkdirTemp("", "purgelab-model-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(scratch)
	// A user's module may not import the defect modules, so a generated root module extends both.
	extended := slices.Concat([]string{root}, modules, slices.Sorted(maps.Keys(e.modules)))
	module := fmt.Sprintf("---- MODULE %s ----\nEXTENDS %s\n%s====\n", extendedRoot, strings.Join(extended, ", "), e.definitions)
	o.Dir, o.Library, o.Module, o.Config = scratch, dirs, extendedRoot+".tla", extendedRoot+".cfg"
	files := map[string]string{o.Module: module, o.Config: text}
	for name, text := range e.modules {
		files[name+".tla"] = text
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(scratch, name), []byte(text), 0o666); err != nil {
			return nil, err
		}
	}
	return tlc.Run(ctx, tool, o)
}
