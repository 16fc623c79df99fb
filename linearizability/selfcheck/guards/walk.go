package guards

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"purgelab/internal/batch"
)

// chunkSize is how many mutations of one TLA+ module are tested as a batch. The tests that compare
// the specification with traces and Go code get one batch. If they detect none of its mutations,
// mutation testing moves on to model checking with TLC.
const chunkSize = 4

// A tryFunc runs one test on the TLA+ specification with one condition mutated, and reports whether
// the mutation made the test fail.
type tryFunc func(*check, *Guard) (bool, error)

// Walk runs mutation testing of the TLA+ specification. Each element of "lists" holds the mutations
// of one module, and "jobs" limits how many modules are tested at once. Unless "all" is set, Walk
// leaves a module as soon as a test detects one of its mutations. It calls done after each test,
// possibly concurrently.
func (a *Asker) Walk(ctx context.Context, lists [][]Guard, all bool, jobs int, done func(*Guard, Answer)) error {
	dir, err := os.MkdirTemp("", "purgelab-guards-")
	if err != nil {
		return fmt.Errorf("guards: %w", err)
	}
	defer os.RemoveAll(dir)
	tests := &programs{root: a.root, dir: filepath.Join(dir, "tests")}
	walk := a.tryUntilDetected
	if all {
		walk = a.tryAll
	}
	err = batch.Run(ctx, jobs, batch.Range(len(lists)), func(ctx context.Context, i int) (struct{}, error) {
		w, err := newWorkspace(a.root, filepath.Join(dir, fmt.Sprint(i)), a.tool, tests)
		if err != nil {
			return struct{}{}, err
		}
		defer os.RemoveAll(w.dir)
		return struct{}{}, walk(lists[i], func(c *check, g *Guard) (bool, error) {
			noticed, err := a.detects(ctx, w, c, g)
			done(g, a.Answer(g))
			return noticed, err
		})
	}, func(int, struct{}) {})
	if err != nil {
		return fmt.Errorf("guards: %w", err)
	}
	return nil
}

// tryAll tries every listed mutation of the TLA+ specification. For each, it runs TLC models and Go
// tests until one of them fails.
func (a *Asker) tryAll(list []Guard, ask tryFunc) error {
	for i := range list {
		if _, err := a.tryChecks(list[i:i+1], "", ask); err != nil {
			return err
		}
	}
	return nil
}

// tryUntilDetected tries mutations of one TLA+ module until a test detects one of them by failing.
// It runs, in order:
//
//  1. The tests that detected a mutation in an earlier run, each on that mutation.
//  2. The tests that compare the specification with traces and Go code, on a batch of mutations.
//  3. The TLC models, batch by batch, starting with the mutations that the fewest models apply to.
//
// A batch has chunkSize mutations. Stage 2 is skipped if its tests apply to less than half of the
// mutations. If no TLC model reads the module, stage 2 continues through all batches.
func (a *Asker) tryUntilDetected(list []Guard, ask tryFunc) error {
	for _, k := range []Kind{Tie, Model} {
		for i := range list {
			c := a.lastDetector(&list[i])
			if c == nil || c.kind != k {
				continue
			}
			if noticed, err := ask(c, &list[i]); noticed || err != nil {
				return err
			}
		}
	}
	for _, k := range []Kind{Tie, Model} {
		var can []Guard
		for _, g := range list {
			if a.detectors(&g, k) > 0 {
				can = append(can, g)
			}
		}
		if k == Tie && 2*len(can) < len(list) {
			continue
		}
		slices.SortStableFunc(can, func(x, y Guard) int { return cmp.Compare(a.detectors(&x, k), a.detectors(&y, k)) })
		for some := range slices.Chunk(can, chunkSize) {
			if noticed, err := a.tryChecks(some, k, ask); noticed || err != nil {
				return err
			}
			if k == Tie && slices.ContainsFunc(list, func(g Guard) bool { return a.detectors(&g, Model) > 0 }) {
				break
			}
		}
	}
	return nil
}

// lastDetector returns the test that failed on mutation g of the TLA+ specification in an earlier
// run, or nil. It looks in the result cache, and then in the report testdata/mutations.md.
func (a *Asker) lastDetector(g *Guard) *check {
	name, ok := a.results.Get(detectorKey(g))
	if !ok {
		name = a.recorded(g).By
	}
	return a.detector(name, g)
}

// detector returns the named check, or nil if it does not exist or cannot detect mutation g.
func (a *Asker) detector(name string, g *Guard) *check {
	i := slices.IndexFunc(a.checks, func(c check) bool { return c.name == name && c.canDetect(g) })
	if i < 0 {
		return nil
	}
	return &a.checks[i]
}

// tryChecks runs each test on each listed mutation of the TLA+ specification, and stops when a test
// fails. The parameter k selects the tests: Model for TLC models, Tie for comparisons with traces
// and Go code, or "" for both.
func (a *Asker) tryChecks(list []Guard, k Kind, ask tryFunc) (noticed bool, err error) {
	for i := range a.checks {
		c := &a.checks[i]
		if k != "" && k != c.kind {
			continue
		}
		for j := range list {
			if !c.canDetect(&list[j]) {
				continue
			}
			if noticed, err := ask(c, &list[j]); noticed || err != nil {
				return noticed, err
			}
		}
	}
	return false, nil
}
