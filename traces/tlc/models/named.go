package models

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"purgelab/model/undecided"
	"purgelab/traces/tlc"
)

// CheckAgainst is like Check, but compares the modules of each model with the specification in the directory original.
// Those models whose modules or configurations differ are judged together, as by Plan.Check and Plan.Review, and done gets
// their outcomes last. A model that imports none of the original's modules is checked as it is written.
func CheckAgainst(ctx context.Context, tool tlc.Tool, original string, list []Model, o Options, done func(Outcome)) ([]Outcome, error) {
	tool, release := tool.Shared()
	defer release()
	before, err := readRevision(original)
	if err != nil {
		return nil, err
	}
	list = slices.Clone(list)
	for i, m := range list {
		list[i].outside = before.isOutside(o.Dir, m)
	}
	groups, err := groupsOf(before, o.Dir, list)
	if err != nil {
		return nil, err
	}
	unedited := !slices.ContainsFunc(groups, func(g *group) bool { return g.Modules != nil })
	var outcomes []Outcome
	reported := map[int]bool{}
	Check(ctx, tool, list, o, func(next Outcome) {
		i := len(outcomes)
		held := slices.ContainsFunc(groups, func(g *group) bool { return slices.Contains(g.edited, i) })
		own := held || next.Modified || next.Model.Tier == ""
		if cfg, err := next.Model.readConfig(o.Dir); err == nil && own && next.Got() == ExpectPass {
			next.note(describeCheck(cfg))
		}
		if unedited && next.Verdict == tlc.Pass && next.Model.Expect == ExpectPass {
			next.noteStrayModules(before, o.Dir)
		}
		outcomes = append(outcomes, next)
		switch {
		case !held || o.InOrder && next.Verdict == tlc.Fail && next.conclusive():
			reported[i] = true
			done(next)
		case o.Held != nil:
			o.Held(next)
		}
	})
	for _, g := range groups {
		g.judge(ctx, tool, o, outcomes)
		for _, i := range g.edited {
			if !reported[i] {
				done(outcomes[i])
			}
		}
	}
	return outcomes, nil
}

// A group holds the models for which each name stands for the same module.
type group struct {
	Edit
	files  map[string]string // by module
	edited []int             // the indexes of the models that import one of Edit.Modules, or that the user has configured
}

func groupsOf(before *revision, dir string, list []Model) (groups []*group, err error) {
	type place struct {
		dir      string
		original *revision
	}
	byPlace, nothing := map[place]*group{}, newRevision(before.dir, nil)
	for i, m := range list {
		// If its own manifest has a state count for these files, a model is as it was recorded, perhaps by an earlier
		// release. If a file cannot be read, the model's check says so.
		if modified, err := m.modified(dir); err != nil || m.counted() && m.Distinct != 0 && !modified {
			continue
		}
		dirs, _ := searchPath(dir, m.Module)
		p := place{dirs[0], before}
		if m.outside { // its modules may have the names of built-in ones
			p.original = nothing
		}
		if byPlace[p] == nil {
			files, err := moduleFiles(dirs)
			if err != nil {
				return nil, err
			}
			at := slices.IndexFunc(groups, func(g *group) bool { return g.before == p.original && g.agrees(files) })
			if at < 0 {
				at, groups = len(groups), append(groups, newGroup(p.original, dir))
			}
			groups[at].read(files)
			byPlace[p] = groups[at]
		}
		if err := byPlace[p].add(i, m); err != nil {
			return nil, err
		}
	}
	return groups, nil
}

func newGroup(before *revision, dir string) *group {
	return &group{Edit: Edit{before: before, after: newRevision(dir, nil), configured: map[string]bool{}}, files: map[string]string{}}
}

func (g *group) agrees(files map[string]string) bool {
	for name, path := range files {
		if known := g.files[name]; known != "" && known != filepath.Clean(path) {
			return false
		}
	}
	return true
}

// read adds the modules of a search path. TLC reports one that is needed and cannot be read.
func (g *group) read(files map[string]string) {
	for name, path := range files {
		if g.files[name] != "" || !isFile(path) {
			continue
		}
		if text, err := os.ReadFile(path); err == nil {
			g.files[name] = filepath.Clean(path)
			g.after.modules[name], g.after.imports[name] = g.before.modules[name], g.before.imports[name]
			if string(text) != g.before.modules[name] {
				g.after.addModule(name, string(text))
			}
		}
	}
}

// add adds model m, which has index i, if it imports an edited module or the user has configured it.
func (g *group) add(i int, m Model) error {
	edited := slices.DeleteFunc(slices.Sorted(maps.Keys(g.after.importedBy(m))), func(name string) bool {
		was, is := g.before.modules[name], g.after.modules[name]
		return was == is || significant(was) == significant(is)
	})
	cfg, err := m.readConfig(g.after.dir)
	// A built-in model for which Override has written a configuration is not the user's.
	listed, builtIn := g.before.model(m.Name)
	g.configured[m.Name] = m.Tier == "" || !builtIn || !filepath.IsAbs(m.Cfg) && !sameConfig(cfg, g.before.config(listed))
	if len(edited) == 0 && (!g.configured[m.Name] || m.Expect != ExpectPass) {
		return nil
	}
	g.edited, g.Modules = append(g.edited, i), slices.Compact(slices.Sorted(slices.Values(append(g.Modules, edited...))))
	g.after.models, g.after.configs[tlc.Locate(g.after.dir, m.Cfg)] = append(g.after.models, m), cfg
	return err
}

// judge revises the outcomes of the group's models.
func (g *group) judge(ctx context.Context, tool tlc.Tool, o Options, outcomes []Outcome) {
	if !slices.ContainsFunc(g.edited, func(i int) bool { return !outcomes[i].conclusive() }) {
		return
	}
	var review Review
	parsed := slices.DeleteFunc(slices.Clone(g.edited), func(i int) bool { return outcomes[i].unparsed() })
	g.after.models = slices.DeleteFunc(g.after.models, func(m Model) bool {
		return !slices.ContainsFunc(parsed, func(i int) bool { return outcomes[i].Model.Name == m.Name })
	})
	if p, err := g.plan(ctx, tool); err != nil {
		review.add(failure(fmt.Errorf("cannot compare the model with the built-in specification: %w", err)))
	} else {
		var own []Outcome
		for _, i := range parsed {
			outcomes[i] = p.qualify(outcomes[i])
			own = append(own, outcomes[i])
		}
		review = p.Review(ctx, tool, o, own, nil)
	}
	for _, i := range parsed {
		outcomes[i].apply(review, g.after.importedBy(outcomes[i].Model))
	}
}

func (o Outcome) unparsed() bool { return o.Result == nil || o.Result.Code == tlc.CodeParse }

// conclusive reports whether the outcome stands whatever the edit is, as the violation of a guarantee does.
func (o Outcome) conclusive() bool {
	if o.unparsed() {
		return true
	}
	if o.Model.Expect != ExpectPass {
		return o.Verdict == tlc.Pass
	}
	return o.Verdict == tlc.Fail && (o.Model.outside || !auxiliary(o.Got()))
}

// apply adds a review to the outcome of a model that imports the given modules. A note on another module is left to the
// models that import it.
func (o *Outcome) apply(review Review, modules map[string]bool) {
	if o.Model.Expect != ExpectPass || o.Verdict == tlc.Fail {
		return
	}
	for _, r := range review.Reaches {
		if r.skipped && !r.refused && modules[r.module()] {
			o.note(r.Name + ": " + r.Note)
		}
	}
	for _, d := range review.Disabled {
		if d.Model == o.Model.Name {
			o.note(d.String())
		}
	}
	var gaps []string
	for _, k := range review.remarks {
		switch {
		case k.model != "" && k.model != o.Model.Name, !k.gap && k.module != "" && !modules[k.module]:
		case k.gap && o.Verdict == tlc.Pass:
			gaps = append(gaps, k.text)
		default: // a gap may explain an error of TLC
			o.note(k.text)
		}
	}
	if gaps != nil {
		o.leaveUndecided(undecided.ChangeNotSeen.Because("%s", strings.Join(gaps, "; ")))
		o.Gaps = strings.Join(gaps, "\n")
	}
}

// plan parses the modules of the group's models, and their originals.
func (g *group) plan(ctx context.Context, tool tlc.Tool) (*Plan, error) {
	var roots, originals []string
	for _, m := range g.after.models {
		roots = append(roots, moduleName(m.Module))
	}
	if slices.ContainsFunc(g.Modules, func(name string) bool { return g.before.modules[name] != "" }) {
		originals = slices.Concat(roots, g.Modules)
	}
	if err := g.after.parseOnly(ctx, tool, roots); err != nil {
		return nil, err
	}
	if err := g.before.parseOnly(ctx, tool, originals); err != nil {
		return nil, err
	}
	p := g.newPlan()
	p.named, p.Models = true, g.after.models
	for _, m := range p.Models {
		p.uses[m.Name] = g.after.usedBy(m)
	}
	return p, nil
}
