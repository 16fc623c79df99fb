package models

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"purgelab/model/undecided"
	"purgelab/traces/tlc"
)

// Obstacle says why a model of an edited specification is undecided, although nothing shows that the edit is wrong.
type Obstacle string

const (
	// Unfit means that the model must be adapted to the edit, for example because its steps lack a new variable.
	Unfit Obstacle = "unfit"
	// LostRefinement means that an unedited design no longer refines the edited module.
	LostRefinement Obstacle = "lost refinement"
	// StaleInv means that the unedited inductive invariant is violated, while all guarantees of the model hold.
	StaleInv Obstacle = "stale Inv"
)

// reUnassigned matches TLC's messages about a variable or a constant without a value.
var reUnassigned = regexp.MustCompile(`not completely specified|not a legal state|either undefined or not an operator|not assigned a value`)

// qualify returns an outcome that fails only if the edit is at fault.
func (p *Plan) qualify(o Outcome) Outcome {
	m, r := o.Model, p.edit.after
	root := moduleName(m.Module)
	switch {
	case o.Result == nil || o.Verdict == tlc.Pass || m.outside:
		return o
	case o.Verdict == tlc.Undecided:
		if m.Tier != "" && !slices.Contains(p.edit.Modules, root) && reUnassigned.MatchString(o.Result.Reason) {
			result := *o.Result
			result.Trace = nil
			o.Result = &result
			o.obstruct(Unfit, fmt.Sprintf("a step or the configuration of %s leaves a name without a value: %s", root, oneLine(o.Problem)))
		}
	case m.Expect != ExpectPass && !m.witness() && o.Got() != ExpectPass && o.Got() != tlc.Assumption:
		o.obstruct(Unfit, fmt.Sprintf("it contains a bug, and now violates %s before %s", o.Got(), m.Expect))
	case o.Got() == "Inv" && o.guaranteesHold && !p.touches(r.propertyOnly(m, "Inv")):
		o.obstruct(StaleInv, "the guarantees hold, but the inductive invariant Inv does not: adapt it to the change")
	case refinement(o.Got()) && p.editedAbstraction(m, o.Got()) != "":
		o.obstruct(LostRefinement, fmt.Sprintf("%s no longer refines %s", r.designOf(m), p.editedAbstraction(m, o.Got())))
	case refinement(m.Expect) && p.editedAbstraction(m, m.Expect) != "":
		o.obstruct(Unfit, "the edited "+p.editedAbstraction(m, m.Expect)+" allows the step that this model expects it to forbid")
	}
	return o
}

// obstruct leaves an outcome undecided because of an obstacle.
func (o *Outcome) obstruct(obstacle Obstacle, problem string) {
	names := map[Obstacle]undecided.Name{Unfit: undecided.ModelUnfit, LostRefinement: undecided.RefinementLost, StaleInv: undecided.ProofOpen}
	o.Obstacle = obstacle
	o.leaveUndecided(names[obstacle].Because("%s", problem))
}

// editedAbstraction returns the edited module that a built-in property of model m instantiates. It returns "" if there is
// none, or if the model's own steps have been edited too.
func (p *Plan) editedAbstraction(m Model, property string) (module string) {
	r, root := p.edit.after, moduleName(m.Module)
	if p.edit.before.outline.Scopes[root][property] == nil {
		return ""
	}
	own, steps, used := r.extendedBy(root), r.behaviourOf(m), r.uses(root, r.config(m), property)
	for _, c := range p.Changes {
		switch edited, _, _ := strings.Cut(c.Name, "!"); {
		case slices.Contains(own, edited) && steps[c.Name]:
			return ""
		case !slices.Contains(own, edited) && used[c.Name]:
			module = edited
		}
	}
	return module
}

// extendedBy returns module root and those that it extends, the nearest first.
func (r *revision) extendedBy(root string) []string {
	list := []string{root}
	for i := 0; i < len(list); i++ {
		_, clause := extendedOnly(r.modules[list[i]])
		for _, name := range reWord.FindAllString(clause, -1) {
			if r.modules[name] != "" && !slices.Contains(list, name) {
				list = append(list, name)
			}
		}
	}
	return list
}

// designOf names the design that model m checks. Of the modules at the top of the specification that the model extends,
// that is the one which extends the most others.
func (r *revision) designOf(m Model) string {
	design, most := moduleName(m.Module), 0
	for _, name := range r.extendedBy(design) {
		if n := len(r.extendedBy(name)); n > most && isFile(filepath.Join(r.dir, name+".tla")) {
			design, most = name, n
		}
	}
	return design
}
