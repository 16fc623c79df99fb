package models

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"purgelab/traces/tlc"
	"purgelab/traces/tlc/internal/sany"
)

// Edit is the difference between a copy of the specification and its original.
type Edit struct {
	// Modules names the modules whose text differs in more than comments and blank lines.
	Modules []string
	// Comments reports whether some module differs in nothing else.
	Comments bool
	// TraceFiles names the files in tlc.TraceDir that differ in more than that. No plan checks them.
	TraceFiles []string
	// Design, if the caller sets it, restricts the plan to the user's own models and those of this design.
	Design string

	before, after *revision
	configured    map[string]bool // the listed models that are new, or whose settings differ
}

// ReadEdit compares the text of the specification in dir with that in original. It starts no program.
func ReadEdit(original, dir string) (*Edit, error) {
	before, err := readRevision(original)
	if err != nil {
		return nil, err
	}
	after, err := readRevision(dir)
	if err != nil {
		return nil, err
	}
	e := &Edit{before: before, after: after, configured: map[string]bool{}}
	for _, name := range keysOfBoth(before.modules, after.modules) {
		switch was, is := before.modules[name], after.modules[name]; {
		case was == is:
		case significant(was) == significant(is):
			e.Comments = true
		default:
			e.Modules = append(e.Modules, name)
		}
	}
	for _, name := range keysOfBoth(before.traces, after.traces) {
		if significant(before.traces[name]) != significant(after.traces[name]) {
			e.TraceFiles = append(e.TraceFiles, name)
		}
	}
	for _, m := range after.models {
		same := func(old Model) bool {
			return old.Name == m.Name && old.Module == m.Module && old.Expect == m.Expect && old.Mode == m.Mode &&
				old.Count == m.Count && old.Steps == m.Steps && old.Seed == m.Seed && old.Situations == m.Situations &&
				sameConfig(before.config(old), after.config(m))
		}
		if !slices.ContainsFunc(before.models, same) {
			e.configured[m.Name] = true
		}
	}
	return e, nil
}

func keysOfBoth[V any](a, b map[string]V) []string {
	both := maps.Clone(a)
	maps.Copy(both, b)
	return slices.Sorted(maps.Keys(both))
}

// Empty reports whether the edit leaves nothing to check.
func (e *Edit) Empty() bool { return len(e.Modules)+len(e.configured)+len(e.after.unlisted()) == 0 }

// Change is a definition, declaration, assumption or theorem whose syntax tree differs from the original.
// It is a whole module if other text of that module differs.
type Change struct {
	Name string `json:"definition"` // Module!Name, or Module
	How  string `json:"change"`     // changed, added or removed
}

// Plan lists the checks that an edit needs.
type Plan struct {
	Changes []Change
	// Configured names the models that are new, or whose configuration differs.
	Configured []string
	// Models are in the order in which they run. Omitted depend on the edit too, but are above the tier.
	Models, Omitted []Model
	// OtherDesigns depend on the edit too, but do not check Edit.Design.
	OtherDesigns []Model
	// Unchecked lists what keeps further models from running. The edit cannot pass unless it is empty.
	Unchecked []Unchecked
	// Prove, if the caller sets it, proves the edited modules and reports whether the proofs hold. Check calls it between
	// two models, unless it stops earlier.
	Prove func() bool

	edit  *Edit
	named bool                       // the user has selected the models, so they need not cover the whole specification
	uses  map[string]map[string]bool // see revision.usedBy
	trees *syntaxTrees
	turns []turn // the models in their order, with the previews of samples and the turn of the proofs
}

// Unchecked is an unedited module that no longer fits the edited ones, for example because its INSTANCE lacks a new variable.
type Unchecked struct {
	Problem string   `json:"unchecked"` // SANY's message, after the file and the line
	Models  []string `json:"models"`    // those that need the module, and therefore cannot run
}

// Plan parses both copies, and selects the models that depend on a changed definition:
//
//   - those of the tier that must pass;
//   - the witnesses, which fail if a situation is no longer reachable;
//   - those that must violate a property that has changed, which fail if it has become too weak;
//   - any model, for a definition that none of those kinds uses.
//
// Other models of defects are left out, because an edit that makes a defect harmless is not wrong.
// New and reconfigured models always run.
func (e *Edit) Plan(ctx context.Context, tool tlc.Tool, tier string) (*Plan, error) {
	if err := e.parse(ctx, tool); err != nil {
		return nil, err
	}
	return e.plan(tier)
}

func (e *Edit) newPlan() *Plan {
	trees := &syntaxTrees{parsed: []parsedModules{{sources: e.after.modules, outline: e.after.outline}}}
	return &Plan{edit: e, Changes: e.changes(), uses: map[string]map[string]bool{}, trees: trees}
}

func (e *Edit) plan(tier string) (*Plan, error) {
	p := e.newPlan()
	list := slices.Clone(e.after.models)
	for _, path := range e.after.unlisted() {
		m, err := e.after.modelFor(path)
		if err != nil {
			return nil, err
		}
		m.Name += ".cfg"
		list = append(list, m)
	}
	for _, module := range slices.Sorted(maps.Keys(e.after.broken)) {
		u := Unchecked{Problem: e.after.broken[module]}
		importers := e.after.importersOf([]string{module})
		list = slices.DeleteFunc(list, func(m Model) bool {
			if importers[moduleName(m.Module)] && (e.Design == "" || m.Tier == "" || m.Checks(e.Design)) {
				u.Models = append(u.Models, m.Name)
			}
			return importers[moduleName(m.Module)]
		})
		if e.Design == "" || u.Models != nil {
			p.Unchecked = append(p.Unchecked, u)
		}
	}
	var others []Model
	for _, m := range list {
		m.outside = e.before.isOutside(e.after.dir, m)
		p.uses[m.Name] = e.after.usedBy(m)
		switch {
		case e.configured[m.Name] || m.Tier == "":
			p.Configured, p.Models = append(p.Configured, m.Name), append(p.Models, m)
		case !p.touches(p.uses[m.Name]) && !p.touches(e.before.usedBy(m)):
		case e.Design != "" && !m.Checks(e.Design):
			p.OtherDesigns = append(p.OtherDesigns, m)
		case m.witness() || p.testsChangedProperty(m):
			p.Models = append(p.Models, m)
		case m.Expect != ExpectPass || !checksProperties(e.after.config(m)):
			others = append(others, m)
		case Within(m.Tier, tier):
			p.Models = append(p.Models, m)
		default:
			p.Omitted = append(p.Omitted, m)
		}
	}
	for _, c := range p.Changes {
		if len(p.users(c.Name, p.Models))+len(p.users(c.Name, p.Omitted)) == 0 {
			p.Models = append(p.Models, p.users(c.Name, others)...)
			others = slices.DeleteFunc(others, func(m Model) bool { return p.uses[m.Name][c.Name] })
		}
	}
	p.schedule()
	return p, nil
}

// parse outlines the parts of both copies that the edit can affect.
func (e *Edit) parse(ctx context.Context, tool tlc.Tool) error {
	names := slices.Clone(e.Modules)
	anyModule := false
	for _, path := range e.after.unlisted() {
		if m, err := FromFile(e.after.dir, e.after.models, path, ""); err == nil {
			names = append(names, moduleName(m.Module))
		} else {
			anyModule = true
		}
	}
	for _, m := range e.after.models {
		if e.configured[m.Name] || anyModule {
			names = append(names, moduleName(m.Module))
		}
	}
	// The second parse is much cheaper if it follows the first in the same JVM.
	tool, release := tool.Shared()
	defer release()
	if err := e.after.parse(ctx, tool, names, e.Modules); err != nil {
		return err
	}
	return e.before.parse(ctx, tool, names, e.Modules)
}

func (e *Edit) changes() []Change {
	var changes []Change
	before, after := e.before.outline.Units, e.after.outline.Units
	for _, id := range keysOfBoth(before, after) {
		switch was, is := before[id], after[id]; {
		case was != nil && is != nil:
			if was.Tree.Digest != is.Tree.Digest {
				changes = append(changes, Change{id, "changed"})
			}
		case !slices.Contains(e.Modules, cmp.Or(was, is).Body.Module): // only one copy imports the module
		case was == nil:
			changes = append(changes, Change{id, "added"})
		default:
			changes = append(changes, Change{id, "removed"})
		}
	}
	return append(changes, e.unexplained(changes)...)
}

// touches reports whether one of the units with the given IDs has changed, or belongs to a module that
// has changed as a whole.
func (p *Plan) touches(ids map[string]bool) bool {
	return slices.ContainsFunc(p.Changes, func(c Change) bool {
		if !strings.Contains(c.Name, "!") {
			for id := range ids {
				if strings.HasPrefix(id, c.Name+"!") {
					return true
				}
			}
		}
		return ids[c.Name]
	})
}

// users returns the models of a list that depend on the unit with the given ID.
func (p *Plan) users(id string, list []Model) []Model {
	return slices.DeleteFunc(slices.Clone(list), func(m Model) bool { return !p.uses[m.Name][id] })
}

// Alters reports whether the edit changes the module in the named file, and that module belongs to the plan's design.
func (p *Plan) Alters(file string) bool {
	imports := func(m Model) bool { return p.edit.after.importedBy(m)[moduleName(file)] }
	if p.edit.Design != "" && !slices.ContainsFunc(p.Models, imports) {
		return false
	}
	return slices.ContainsFunc(p.Changes, func(c Change) bool { return strings.HasPrefix(c.Name+"!", moduleName(file)+"!") })
}

// provedBy reports whether the proof of the module in the named file uses the unit with the given ID.
func (p *Plan) provedBy(file, id string) bool {
	return p.edit.after.usesAsWritten(moduleName(file), sany.Theorems, sany.Assumptions, "Inv", "TypeOK")[id]
}

// witness reports whether the model shows that a situation is reachable, by violating a claim that it
// never occurs.
func (m Model) witness() bool { return isWitness(m.Expect) }

func isWitness(property string) bool { return strings.HasPrefix(property, "Never") }

// testsChangedProperty reports whether model m must violate a property that has changed, apart from
// the definitions that it shares with the model's steps.
func (p *Plan) testsChangedProperty(m Model) bool {
	return p.touches(p.edit.after.propertyOnly(m, m.Expect))
}

func (m Model) quick() bool { return Within(m.Tier, "smoke") }

// coverageCost is the factor by which counting the actions slows TLC down.
const coverageCost = 2

// Seconds estimates the processor time of the plan without the named models, if every model passes. It uses the times
// in the manifest.
func (p *Plan) Seconds(without ...string) float64 {
	var total float64
	for _, t := range p.turns {
		switch {
		case t.proof || slices.Contains(without, t.Name):
		case t.countsActions():
			total += 2 * t.seconds() // the original runs too
		default:
			total += t.seconds()
		}
	}
	return total
}
