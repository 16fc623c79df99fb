package guarantee

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"purgelab/internal/batch"
	"purgelab/linearizability/run/faults"
)

// Options configure Make, which computes the guarantee matrix.
type Options struct {
	Subjects []Subject      // default: Subjects
	Classes  []faults.Class // default: faults.Matrix
	Runs     int            // default: DefaultRuns
	Jobs     int            // default: one per core
	// Base, if not nil, supplies the runs of the blocks that Subjects and Classes exclude.
	// Blocks that it lacks are run anyway. Models are checked for all blocks.
	Base *Matrix
	// State, if not empty, is a directory for the results of runs, from which an interrupted
	// computation resumes. Results that were saved by another Build are refused.
	State string
	Build string
	// Models checks the models of one block. If it is nil, TLC is not used.
	Models func(context.Context, Subject, faults.Class) ([]*Model, error)
	// Weaknesses are run in addition to the random faults.
	Weaknesses []Weakness
	// Progress is called after each task, and Resumed once if some tasks were already
	// done. Either may be nil. Calls are not concurrent.
	Progress func(done, all int)
	Resumed  func(done, all int)
}

// complete fills in the defaults.
func (o *Options) complete() {
	if o.Runs == 0 {
		o.Runs = DefaultRuns
	}
	if o.Subjects == nil {
		o.Subjects = Subjects
	}
	if o.Classes == nil {
		o.Classes = faults.Matrix
	}
}

// builder computes a Matrix. Each pair of a configuration and a fault class has up to two tasks:
// checking its TLC models, and simulating its runs.
type builder struct {
	o            Options
	saved        *batch.Store[*Block]
	models, runs []*Block // tasks not yet started
	checking     int      // model tasks in progress
	done         int
}

type task struct {
	block  *Block
	models bool
}

// Make computes the guarantee matrix: the result of each property for each configuration and fault
// class. If ctx ends, it returns an error, and the finished simulations remain in the directory
// Options.State.
func Make(ctx context.Context, o Options) (*Matrix, error) {
	o.complete()
	saved, err := openState(&o)
	if err != nil {
		return nil, err
	}
	out := &Matrix{Runs: o.Runs}
	j := &builder{o: o, saved: saved}
	for _, s := range Subjects {
		for _, c := range faults.Matrix {
			if b := j.plan(s, c); b != nil {
				out.Blocks = append(out.Blocks, b)
			}
		}
	}
	// Fail early if a weakness no longer reproduces.
	for i := range o.Weaknesses {
		w := &o.Weaknesses[i]
		if !slices.ContainsFunc(j.runs, func(b *Block) bool { return w.fits(b.Subject, b.Class) }) {
			continue
		}
		if _, err := w.Show(ctx, w.Subject); err != nil {
			return nil, err
		}
	}
	all := j.done + len(j.runs) + len(j.models)
	if j.done > 0 && o.Resumed != nil {
		o.Resumed(j.done, all)
	}
	err = batch.Run(ctx, o.Jobs, j.tasks, j.work, func(t task, _ struct{}) {
		if t.models {
			j.checking--
		}
		j.done++
		if o.Progress != nil {
			o.Progress(j.done, all)
		}
	})
	if err != nil {
		return nil, err
	}
	out.prune()
	return out, nil
}

// plan schedules the simulations and TLC checks of the purge design s under fault class c, and
// returns the Block that will hold their results. Simulations with saved results are not repeated.
// It returns nil if the options exclude this combination.
func (j *builder) plan(s Subject, c faults.Class) (b *Block) {
	if !slices.Contains(j.o.Subjects, s) || !slices.Contains(j.o.Classes, c) {
		if j.o.Base == nil {
			return nil
		}
		b = j.o.Base.Block(s, c)
	}
	if b == nil {
		b, _ = j.saved.Get(blockKey(s, c))
	}
	if b != nil {
		b.Models = nil
		j.done++
	} else {
		b = &Block{Subject: s, Class: c}
		if Unasked(s, c) == "" {
			j.runs = append(j.runs, b)
		}
	}
	if j.o.Models != nil {
		j.models = append(j.models, b)
	}
	return b
}

// tasks yields the queued simulations and TLC checks to the workers. While simulations remain, only
// one TLC check runs at a time. Checks often need the same TLC result, so a second one would occupy
// a worker only to wait for the first.
func (j *builder) tasks(yield func(task) bool) {
	for len(j.models)+len(j.runs) > 0 {
		var t task
		if t.models = len(j.models) > 0 && (j.checking == 0 || len(j.runs) == 0); t.models {
			t.block, j.models = j.models[0], j.models[1:]
			j.checking++
		} else {
			t.block, j.runs = j.runs[0], j.runs[1:]
		}
		if !yield(t) {
			return
		}
	}
}

func (j *builder) work(ctx context.Context, t task) (_ struct{}, err error) {
	b := t.block
	if !t.models {
		return struct{}{}, j.run(ctx, b)
	}
	if b.Models, err = j.o.Models(ctx, b.Subject, b.Class); err != nil {
		err = fmt.Errorf("%s, %s: %w", b.Name(), b.Class, err)
	}
	return struct{}{}, err
}

// run simulates the purge design and fault class that b names, stores the results in b, and saves
// it. It first injects random faults. It then replays the saved fault schedules that are known to
// break that design.
func (j *builder) run(ctx context.Context, b *Block) (err error) {
	if b.Simulated, err = Simulate(ctx, b.Subject, b.Class, j.o.Runs, 1, nil); err != nil {
		return err
	}
	b.Shown = map[string]Directed{}
	for i := range j.o.Weaknesses {
		w := &j.o.Weaknesses[i]
		if !w.fits(b.Subject, b.Class) {
			continue
		}
		seen, err := w.Show(ctx, b.Subject)
		if err != nil {
			return err
		}
		for _, p := range slices.Sorted(maps.Keys(seen)) {
			if _, ok := b.Shown[p]; !ok {
				b.Shown[p] = Directed{w.command(b.Subject), clip(seen[p])}
			}
		}
	}
	return j.saved.Put(blockKey(b.Subject, b.Class), b)
}
