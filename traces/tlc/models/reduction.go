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
	reduced bool              // see hasReductions
}

// hasReductions reports whether model m, with the configuration cfg, has a reduction that could hide a violation.
func hasReductions(m Model, cfg config.File) bool {
	onlyGenerates := !checksProperties(cfg) && cfg.Name(config.CheckDeadlock) == "FALSE"
	return !m.Samples() && !onlyGenerates && cfg.Names(config.View, config.Symmetry) != nil
}

// readModel reads the configuration and the modules of model m.
func readModel(dir string, m Model) (*modelSources, error) {
	cfg, err := m.readConfig(dir)
	if err != nil {
		return nil, err
	}
	r, err := readSources(dir, m, cfg)
	if err != nil {
		return nil, err
	}
	r.reduced = hasReductions(m, cfg)
	return r, nil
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

// A correction changes a model so that TLC misses no violation, and has a sentence for each change.
type correction struct {
	extension
	notes []string
	// err says why it is not known which changes the model needs. The model then cannot pass.
	err error
}

// corrections returns what model m needs for its operators, and for its reductions.
func corrections(ctx context.Context, tool tlc.Tool, dir string, m Model, trees *syntaxTrees) (operators, reductions correction, err error) {
	r, err := readModel(dir, m)
	if err != nil {
		return operators, reductions, err
	}
	return operatorsInTLA(ctx, tool, r, trees), safeReductions(ctx, tool, r, trees), nil
}

// safeReductions returns the correction with which no reduction of a model hides a violation.
//
// It adds the missing variables to a view instead of dropping it. A variable that is a function of the viewed ones
// then costs no states.
func safeReductions(ctx context.Context, tool tlc.Tool, r *modelSources, trees *syntaxTrees) (c correction) {
	if !r.reduced {
		return c
	}
	drop := func(keyword string, why any) {
		c.dropSections = append(c.dropSections, keyword)
		c.notes = append(c.notes, fmt.Sprintf("checked without its %s: %v", keyword, why))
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
		return c
	}
	var omissions []sany.Omission
	err := parseErr
	if err == nil {
		omissions, err = outline.Omissions(r.Model)
	}
	if err != nil {
		drop(config.View, err)
	}
	components := []string{r.View}
	for _, o := range omissions {
		components = append(components, o.Variable)
		c.notes = append(c.notes, fmt.Sprintf("checked with %s added to its VIEW, because %s reads that variable", o.Variable, o.Reader))
	}
	if omissions != nil {
		c.dropSections = append(c.dropSections, config.View)
		c.definitions, c.config = fmt.Sprintf("%s == <<%s>>\n", safeView, strings.Join(components, ", ")), "VIEW "+safeView
	}
	return c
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
		if r, _ := readModel(dir, m); r != nil && (r.reduced || r.mayMisevaluate()) { // the model's own check reports an error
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
