package guards

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"purgelab/linearizability/batch"
)

// chunkSize is the number of mutations of one module that are tried as a batch. If the checks against
// traces and Go code detect no mutation in the first batch, the TLC models are tried next.
const chunkSize = 4

// A tryFunc reports whether a check detects a mutation.
type tryFunc func(*check, *Guard) (bool, error)

// Walk tests the mutations in lists, each of which holds the guards of one module. Unless the flag
// "all" is set, it stops at the first detected mutation of each list. The parameter jobs limits how
// many lists are processed at once. Walk calls done, possibly concurrently, after each check.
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

// tryAll tests every mutation in the list. For each, it runs checks until one detects the mutation.
func (a *Asker) tryAll(list []Guard, ask tryFunc) error {
	for i := range list {
		if _, err := a.tryChecks(list[i:i+1], "", ask); err != nil {
			return err
		}
	}
	return nil
}

// tryUntilDetected tests one module's mutations until a check detects one. It tries, in order:
//
//  1. each mutation that was detected before, with the check that detected it;
//  2. the checks against traces and Go code, on the first chunkSize mutations, or on all if no TLC
//     model reads the module. It skips this step if they apply to less than half of the mutations;
//  3. the TLC models, on chunkSize mutations at a time, starting with the mutations that the
//     fewest models apply to.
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

// lastDetector returns the check that last detected the mutation, according to the cache or the
// stored mutation report, or nil.
func (a *Asker) lastDetector(g *Guard) *check {
	name, ok := a.results.Get(detectorKey(g))
	if !ok {
		name = a.hints[batch.MarkdownRow(g.cells())]
	}
	i := slices.IndexFunc(a.checks, func(c check) bool { return c.name == name && c.canDetect(g) })
	if i < 0 {
		return nil
	}
	return &a.checks[i]
}

// tryChecks runs each check of a kind on all mutations of the list, until one is detected.
// An empty kind selects all checks.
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
