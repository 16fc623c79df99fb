package models

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"

	"purgelab/traces/internal/config"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/internal/sany"
)

// A VIEW or a SYMMETRY makes TLC skip states, and TLC does not check that this is safe. This file does, and
// replaces a reduction that could hide a violation.

// reLabel matches a comment that declares labels, the variables that only describe the latest step:
//
//	\* LABEL last, ghost_last
var reLabel = regexp.MustCompile(`(?m)^\\\* LABEL (\w+(?:, \w+)*)\s*$`)

// modelSources holds what package sany needs to analyse a model.
type modelSources struct {
	sany.Model
	sources map[string]string // the text of each module that it imports
}

// readReduced returns nil if model m has no reduction that could hide a violation.
func readReduced(dir string, m Model) (*modelSources, error) {
	cfg, err := m.readConfig(dir)
	if err != nil || m.Samples() || cfg.Names(config.View, config.Symmetry) == nil {
		return nil, err
	}
	if !checksProperties(cfg) && cfg.Name(config.CheckDeadlock) == "FALSE" {
		return nil, nil // it only generates behaviours
	}
	return readSources(dir, m, cfg)
}

// readSources reads the modules of model m, which has the configuration cfg.
func readSources(dir string, m Model, cfg config.File) (*modelSources, error) {
	dirs, root := searchPath(dir, m.Module)
	variants, err := variantsOf(dirs, root)
	if err != nil {
		return nil, err
	}
	cfg, defects := matchSwitches(cfg, variants)
	r := &modelSources{sources: map[string]string{}, Model: analysedModel(cfg, append(defects, root)...)}
	for _, module := range r.Modules {
		if err := walkModules(dirs, module, verbatim, func(name, text string) { r.sources[name] = text }); err != nil {
			return nil, err
		}
	}
	for _, text := range r.sources {
		for _, match := range reLabel.FindAllStringSubmatch(text, -1) {
			r.Labels = append(r.Labels, strings.Split(match[1], ", ")...)
		}
	}
	return r, nil
}

// safeView names the view that replaces an unsafe one.
const safeView = "PurgelabSafeView"

// safeReductions returns the extension with which no reduction of model m hides a violation, and a sentence for each
// change that it makes.
//
// It adds the missing variables to a view instead of dropping it. A variable that is a function of the viewed ones
// then costs no states. An outside model keeps its reductions, and the sentences say what they may hide.
func safeReductions(ctx context.Context, tool tlc.Tool, dir string, m Model, trees *syntaxTrees) (e extension, notes []string, err error) {
	r, err := readReduced(dir, m)
	if r == nil {
		return e, nil, err
	}
	drop := func(keyword string, why any) {
		if m.outside {
			notes = append(notes, fmt.Sprintf("its %s is not known to be safe: %v", keyword, why))
			return
		}
		e.dropSections = append(e.dropSections, keyword)
		notes = append(notes, fmt.Sprintf("checked without its %s: %v", keyword, why))
	}
	outline, parseErr := trees.outlineOf(ctx, tool, r)
	if r.Symmetry != "" {
		reason, err := "", parseErr
		if err == nil {
			reason, err = outline.Asymmetry(r.Model)
		}
		if err != nil {
			drop(config.Symmetry, err)
		} else if reason != "" {
			drop(config.Symmetry, reason)
		}
	}
	if r.View == "" {
		return e, notes, nil
	}
	var omissions []sany.Omission
	if err = parseErr; err == nil {
		omissions, err = outline.Omissions(r.Model)
	}
	if err != nil {
		drop(config.View, err)
	}
	if m.outside {
		for _, o := range omissions {
			notes = append(notes, fmt.Sprintf("its VIEW may hide a violation, because it omits %s, which %s reads", o.Variable, o.Reader))
		}
		return e, notes, nil
	}
	components := []string{r.View}
	for _, o := range omissions {
		components = append(components, o.Variable)
		notes = append(notes, fmt.Sprintf("checked with %s added to its VIEW, because %s reads that variable", o.Variable, o.Reader))
	}
	if omissions != nil {
		e.dropSections = append(e.dropSections, config.View)
		e.definitions, e.config = fmt.Sprintf("%s == <<%s>>\n", safeView, strings.Join(components, ", ")), "VIEW "+safeView
	}
	return e, notes, nil
}

// syntaxTrees parses the modules of several models, as seldom as possible. It is safe for concurrent use.
type syntaxTrees struct {
	mu       sync.Mutex
	expected []*modelSources // these are parsed together when the first is needed
	parsed   []parsedModules
}

type parsedModules struct {
	sources map[string]string
	outline *sany.Outline
	err     error
}

// treesFor prepares to parse the models of a list that must pass.
func treesFor(dir string, list []Model) *syntaxTrees {
	trees := &syntaxTrees{}
	for _, m := range list {
		if m.Expect != ExpectPass {
			continue
		}
		if r, _ := readReduced(dir, m); r != nil { // the model's own check reports an error
			trees.expected = append(trees.expected, r)
		}
	}
	return trees
}

func (t *syntaxTrees) outlineOf(ctx context.Context, tool tlc.Tool, r *modelSources) (*sany.Outline, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.expected != nil {
		t.parse(ctx, tool, t.expected...)
		t.expected = nil
	}
	i := slices.IndexFunc(t.parsed, func(p parsedModules) bool { return p.covers(r) })
	if i < 0 {
		i = len(t.parsed)
		t.parse(ctx, tool, r)
	}
	return t.parsed[i].outline, t.parsed[i].err
}

func (t *syntaxTrees) parse(ctx context.Context, tool tlc.Tool, models ...*modelSources) {
	p := parsedModules{sources: map[string]string{}}
	var roots []string
	for _, r := range models {
		maps.Copy(p.sources, r.sources)
		roots = append(roots, r.Modules...)
	}
	slices.Sort(roots)
	p.outline, p.err = sany.ParseOutline(ctx, tool, p.sources, slices.Compact(roots))
	t.parsed = append(t.parsed, p)
}

// covers reports whether p holds the result for the modules of r. An error in more modules says nothing about those.
func (p parsedModules) covers(r *modelSources) bool {
	if p.err != nil {
		return maps.Equal(p.sources, r.sources)
	}
	for name, text := range r.sources {
		if p.sources[name] != text {
			return false
		}
	}
	return !slices.ContainsFunc(r.Modules, func(module string) bool { return p.outline.Scopes[module] == nil })
}
