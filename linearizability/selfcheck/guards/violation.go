package guards

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
)

// Someone who changes a rule on purpose expects the number of states to change. A mutated effect
// therefore counts as caught only if it violates a property.

// The results of a model for a mutated effect, besides unevaluable and "" for no difference.
const (
	violates   = "violates " // followed by the property
	otherCount = "changes only the number of states"
	unbounded  = "exceeds the limit on states"
	vacuous    = "leaves a sample without the steps that it must check"
)

// maxGrowth limits the states of a mutated model, as a multiple of the manifest's count. A counter that
// is off by one can make them infinite.
const maxGrowth = 5

// propertyChecks returns a check for each model of the smoke tier that must pass, the cheapest first.
func (a *Asker) propertyChecks() ([]check, error) {
	dir := filepath.Join(a.root, "spec")
	list, err := models.Load(dir)
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(list, func(a, b models.Model) int { return cmp.Compare(a.Seconds, b.Seconds) })
	var checks []check
	imports := importsOf(a.texts)
	for _, m := range list {
		if !models.Within(m.Tier, "smoke") || m.Expect != models.ExpectPass {
			continue
		}
		names, err := m.Names(dir)
		if err != nil {
			return nil, err
		}
		c := modelCheck(m)
		c.expect += fmt.Sprintln(" with its properties", m.Count, m.Steps, m.Seed)
		c.applies = func(g *Guard) bool { return names[g.Name] }
		c.run = func(ctx context.Context, w *workspace) (string, error) { return checkProperties(ctx, w, m) }
		if err := c.prepare(a, imports); err != nil {
			return nil, err
		}
		checks = append(checks, c)
	}
	return checks, nil
}

func checkProperties(ctx context.Context, w *workspace, m models.Model) (string, error) {
	recorded := m.Distinct
	m.Distinct *= maxGrowth
	limit := max(minTimeout, time.Duration(m.Seconds*float64(timeoutPerSecond)))
	o := models.Check(ctx, w.tool, []models.Model{m}, models.Options{Dir: w.in("spec"), Timeout: limit, Enough: true}, nil)[0]
	switch r := o.Result; {
	case r == nil || ctx.Err() != nil:
	case r.Verdict == tlc.Fail:
		return violates + r.Property, nil
	case r.Verdict == tlc.Pass && o.Verdict == tlc.Undecided:
		return vacuous, nil
	case r.Verdict == tlc.Pass && r.Distinct == recorded:
		return "", nil
	case r.Verdict == tlc.Pass:
		return otherCount, nil
	case r.Code == tlc.CodeParse || r.Code == tlc.CodeConfig:
		return "", fmt.Errorf("%w: %s", errMalformed, o.Problem)
	case len(r.Errors) > 0:
		return unevaluable, nil
	case r.Distinct > m.Distinct:
		return unbounded, nil
	}
	return "", fmt.Errorf("no verdict: %s", o.Problem)
}

// resultOf runs check c on mutation g, unless the result is cached. It does not run the unmutated model,
// because the manifest records its pass, and "make spec" verifies the manifest.
func (a *Asker) resultOf(ctx context.Context, w *workspace, c *check, g *Guard) (string, error) {
	if result, ok := a.results.Get(c.resultKey(g)); ok {
		return result, nil
	}
	result, err := a.run(ctx, w, c, g)
	if err != nil {
		return "", err
	}
	return result, a.results.Put(c.resultKey(g), result)
}

// A finding is the strongest result of the models for one mutated effect.
type finding struct {
	mutation      Guard
	model, result string
}

func (f *finding) violation() bool { return strings.HasPrefix(f.result, violates) }

// findViolation runs the checks that use a mutated effect, until one violates a property. It begins with
// the check that did so last time, and then takes the simulations, which catch the most. A
// mutation that is known to be harmless gets only the first check.
func (a *Asker) findViolation(ctx context.Context, w *workspace, checks []check, g Guard, harmless bool) (finding, error) {
	key := "violation of " + g.String()
	last, _ := a.results.Get(key)
	rank := func(c check) int { return slices.Index([]bool{c.name == last, c.reads["MCWeights"], true}, true) }
	checks = slices.DeleteFunc(slices.Clone(checks), func(c check) bool { return !c.canDetect(&g) })
	slices.SortStableFunc(checks, func(x, y check) int { return cmp.Or(rank(x)-rank(y), len(x.reads)-len(y.reads)) })
	if harmless {
		checks = checks[:min(1, len(checks))]
	}
	strength := []string{"", otherCount, unbounded, vacuous, unevaluable}
	best := finding{mutation: g}
	for _, c := range checks {
		result, err := a.resultOf(ctx, w, &c, &g)
		if err != nil {
			return best, fmt.Errorf("%v: %s: %w", &g, c.name, err)
		}
		if f := (finding{g, c.name, result}); f.violation() {
			return f, a.results.Put(key, c.name)
		} else if slices.Index(strength, result) > slices.Index(strength, best.result) {
			best = f
		}
	}
	return best, nil
}
