package guards

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sync/singleflight"

	"purgelab/internal/batch"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
)

// Asker does mutation testing of the TLA+ specification: it changes one condition at a time, runs
// the checks to see whether any of them fails, and caches the results.
type Asker struct {
	root         string
	rows         map[string]string // of the stored report; see parseRows
	texts, paths map[string]string // by module
	// checks lists the cross-checks, those that read the fewest modules first, and then the
	// models, the cheapest first.
	checks []check
	tool   tlc.Tool
	// results maps a resultKey to the check's failure, which is empty for a pass, and a
	// detectorKey to the name of a check.
	results  *batch.Store[string]
	baseline singleflight.Group // deduplicates concurrent runs of a check without a mutation
}

// NewAsker prepares mutation testing of the TLA+ specification of the project in directory root. The
// parameter kept names the directory in which results are cached.
func NewAsker(root, kept string, tool tlc.Tool) (*Asker, error) {
	a := &Asker{root: root, tool: tool}
	list, err := models.Load(filepath.Join(root, "spec"))
	if err != nil {
		return nil, fmt.Errorf("guards: %w", err)
	}
	if a.texts, a.paths, err = modulesOf(root); err != nil {
		return nil, fmt.Errorf("guards: %w", err)
	}
	if page, err := os.ReadFile(filepath.Join(root, "linearizability", "selfcheck", "guards", "testdata", "mutations.md")); err == nil {
		a.rows = parseRows(string(page))
	}
	checks, err := a.allChecks(list)
	if err != nil {
		return nil, fmt.Errorf("guards: %w", err)
	}
	return a, a.open(kept, checks)
}

// open sets up mutation testing of the TLA+ specification. It sorts the checks (TLC runs and Go tests)
// that will run on each mutation, and loads their earlier results from the cache directory "kept".
func (a *Asker) open(kept string, checks []check) (err error) {
	imports := importsOf(a.texts)
	for i := range checks {
		if err := checks[i].prepare(a, imports); err != nil {
			return fmt.Errorf("guards: %s: %w", checks[i].name, err)
		}
	}
	distance := func(c check) int {
		if c.kind == Model {
			return math.MaxInt // models are already sorted
		}
		return len(c.reads)
	}
	slices.SortStableFunc(checks, func(x, y check) int { return cmp.Compare(distance(x), distance(y)) })
	a.checks = checks
	if a.results, err = batch.Open[string](filepath.Join(kept, "results.jsonl"), "guard mutations"); err != nil {
		return fmt.Errorf("guards: %w", err)
	}
	return nil
}

// Close does nothing, because the Asker writes each result to its cache as soon as it is known.
func (a *Asker) Close() error { return nil }

// Guards returns, by TLA+ module, the guards (conditions in the specification) whose mutation some
// check could detect. It skips the modules that only set the bounds of models.
func (a *Asker) Guards() (map[string][]Guard, error) {
	properties, err := a.properties()
	if err != nil {
		return nil, err
	}
	out := map[string][]Guard{}
	for name, list := range Find(a.texts, properties) {
		if strings.HasPrefix(name, "MC") || strings.HasPrefix(name, "Matrix") {
			continue
		}
		seen := map[string]bool{}
		for _, g := range list {
			if !seen[g.String()] && a.detectors(&g, Tie)+a.detectors(&g, Model) > 0 { // skip duplicates
				seen[g.String()] = true
				out[name] = append(out[name], g)
			}
		}
	}
	return out, nil
}

// properties returns the names of all invariants and temporal properties that are listed in the
// specification's TLC configurations.
func (a *Asker) properties() (map[string]bool, error) {
	out := map[string]bool{}
	spec := filepath.Join(a.root, "spec")
	for _, pattern := range []string{"*.cfg", "*/*.cfg"} {
		files, err := filepath.Glob(filepath.Join(spec, pattern))
		if err != nil {
			return nil, err
		}
		for _, f := range files {
			c, err := tlc.ReadConfig(f)
			if err != nil {
				return nil, err
			}
			for _, p := range slices.Concat(c.Invariants, c.Properties) {
				out[p] = true
			}
		}
	}
	return out, nil
}

// detectors counts the checks that could detect mutation g of the TLA+ specification. The parameter
// k selects which to count: TLC model checks, or comparisons with traces and Go code.
func (a *Asker) detectors(g *Guard, k Kind) (n int) {
	for i := range a.checks {
		if c := &a.checks[i]; c.kind == k && c.canDetect(g) {
			n++
		}
	}
	return n
}

// detects runs check c, a TLC run or a Go test, on the TLA+ specification with mutation g applied.
// It reports whether the mutation makes the check fail. A timeout, or a mutation that TLC cannot
// evaluate, does not count.
func (a *Asker) detects(ctx context.Context, w *workspace, c *check, g *Guard) (bool, error) {
	failure, err := a.cachedRun(ctx, w, c, g)
	if err == nil || errors.Is(err, errTimeout) {
		return failure != "" && failure != unevaluable, nil
	}
	return false, fmt.Errorf("%v: %s: %w", g, c.name, err)
}

// cachedRun runs check c, a TLC run or a Go test, on the TLA+ specification with mutation g applied. A
// nil g means no mutation. It returns the failure message, or "" for a pass, and caches the result.
//
// If the check fails on the unmutated specification too, it is broken. cachedRun then returns an
// error and caches nothing, so that the check runs again once it is fixed.
func (a *Asker) cachedRun(ctx context.Context, w *workspace, c *check, g *Guard) (string, error) {
	if failure, ok := a.results.Get(c.resultKey(g)); ok {
		return failure, nil
	}
	failure, err := a.run(ctx, w, c, g)
	switch {
	case err != nil || failure == "":
	case g == nil:
		err = fmt.Errorf("fails without a mutation: %s", failure)
	case failure != unevaluable:
		_, err, _ = a.baseline.Do(c.name, func() (any, error) { return a.cachedRun(ctx, w, c, nil) })
		if err == nil {
			err = a.results.Put(detectorKey(g), c.name)
		}
	}
	if err != nil {
		return "", err
	}
	return failure, a.results.Put(c.resultKey(g), failure)
}

// detectorKey returns the cache key for the name of the test that last detected mutation g of the
// TLA+ specification. That test is tried first next time. Unlike the key of a test result, this key
// stays the same when other parts of the specification change.
func detectorKey(g *Guard) string { return "detector of " + g.String() }

// run writes mutation g into w, a scratch copy of the TLA+ specification. It then runs check c (a
// TLC run or a Go test) on that copy, undoes the mutation, and returns the failure message or "".
func (a *Asker) run(ctx context.Context, w *workspace, c *check, g *Guard) (string, error) {
	if g == nil {
		return c.run(ctx, w)
	}
	path, text := a.paths[g.Module], a.texts[g.Module]
	if err := w.put(path, g.mutate(text)); err != nil {
		return "", err
	}
	failure, err := c.run(ctx, w)
	return failure, errors.Join(err, w.put(path, text))
}

// Answer summarizes which checks have run on one mutation of the specification, and whether one
// detected it.
type Answer struct {
	Kind      Kind   // the kind of the check that detects the mutation
	By        string // the name of that check, or empty
	Says      string // that check's failure message
	Asked     int    // checks that were run
	Senseless int    // checks for which TLC could not evaluate the mutation
	Left      int    // applicable checks that were not run
}

// Answer reports whether any test has detected mutation g of the TLA+ specification, and how many
// tests have run on it. It only reads cached results, and runs nothing.
func (a *Asker) Answer(g *Guard) (out Answer) {
	for i := range a.checks {
		c := &a.checks[i]
		if !c.canDetect(g) {
			continue
		}
		failure, ok := a.results.Get(c.resultKey(g))
		if !ok {
			out.Left++
			continue
		}
		out.Asked++
		switch {
		case failure == unevaluable:
			out.Senseless++
		case failure != "":
			if without, ok := a.results.Get(c.resultKey(nil)); !ok || without != "" {
				out.Left++ // the check is not known to pass without the mutation
				continue
			}
			out.Kind, out.By, out.Says = c.kind, c.name, failure
			return out
		}
	}
	return out
}

// Unnoticed reports whether a mutation of the TLA+ specification survived: every test that could
// have detected it ran and passed.
func (x *Answer) Unnoticed() bool { return x.By == "" && x.Left == 0 && x.Senseless == 0 }
