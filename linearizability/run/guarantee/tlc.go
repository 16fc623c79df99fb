package guarantee

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"purgelab/internal/batch"
	"purgelab/linearizability/run/faults"
	"purgelab/traces/tlc"
)

// Models runs TLC on the bounded models of each configuration and fault class (see levels.go). It
// checks all properties of a model together. When TLC finds a violation, Models records it, removes
// the property and checks again, until the remaining properties hold. Properties that are violated
// without faults are not checked again under other classes.
//
// A model that several configurations or classes share is checked only once. Models is safe for
// concurrent use.
type Models struct {
	tool tlc.Tool
	o    ModelOptions

	cache     func() (*batch.Store[*Model], error)
	undecided sync.Map // cache key to *Model; a later process checks these again
	running   singleflight.Group
}

// ModelOptions configure TLC.
type ModelOptions struct {
	Dir     string        // directory of the specification
	Workers int           // TLC workers per model; 0 means one
	Timeout time.Duration // per TLC process; 0 means none
	Keep    string        // directory of the cache; empty means no cache on disk
}

// NewModels returns a Models, which checks the guarantee matrix's models with the given TLC and
// caches the results.
func NewModels(tool tlc.Tool, o ModelOptions) *Models {
	return &Models{tool: tool, o: o, cache: sync.OnceValues(func() (*batch.Store[*Model], error) { return openCache(o.Keep) })}
}

// Ask returns the results of the TLC models of configuration s under a fault class. If TLC fails or
// times out, the properties are undecided. An error means an interrupt, or an unreadable
// specification or cache.
func (m *Models) Ask(ctx context.Context, s Subject, class faults.Class) ([]*Model, error) {
	if class == faults.None {
		return m.faultFree(ctx, s)
	}
	if Unasked(s, class) != "" {
		return nil, nil
	}
	plain, err := m.faultFree(ctx, s)
	if err != nil {
		return nil, err
	}
	var known []string
	for _, x := range plain {
		known = slices.AppendSeq(known, maps.Keys(x.Violated))
	}
	slices.Sort(known)
	known = slices.Compact(known)
	return m.levels(ctx, levels(s, class), known)
}

// faultFree checks the fault-free TLC models of configuration s. It does so even if s is never
// simulated without faults, because every fault class includes the fault-free behaviours.
func (m *Models) faultFree(ctx context.Context, s Subject) ([]*Model, error) {
	return m.levels(ctx, levels(s, faults.None), nil)
}

func (m *Models) levels(ctx context.Context, list []*level, known []string) ([]*Model, error) {
	var out []*Model
	for _, l := range list {
		x, err := m.level(ctx, l, known)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", l.name, err)
		}
		if x = l.conclusive(x); len(x.Violated)+len(x.Rest) > 0 {
			out = append(out, x)
		}
	}
	return out, nil
}

// conclusive returns a copy of the TLC result x without its inconclusive passes. For the properties
// in l.refutes, the model can find a counterexample, but finding none does not show that they hold.
func (l *level) conclusive(x *Model) *Model {
	out := *x
	if out.Open == "" {
		out.Rest = slices.DeleteFunc(slices.Clone(x.Rest), func(p string) bool { return slices.Contains(l.refutes, p) })
	}
	return &out
}

// level returns TLC's results for l, a TLA+ module with its constants. It runs TLC only if they are
// not cached.
func (m *Models) level(ctx context.Context, l *level, known []string) (*Model, error) {
	c, err := l.config(m.o.Dir, known)
	if err != nil {
		return nil, err
	}
	key, err := m.cacheKey(l, c)
	if err != nil {
		return nil, err
	}
	cache, err := m.cache()
	if err != nil {
		return nil, err
	}
	lookUpOrCheck := func() (any, error) {
		if x, ok := cache.Get(key); ok {
			return x, nil
		}
		if x, ok := m.undecided.Load(key); ok {
			return x, nil
		}
		x, err := m.check(ctx, l, c)
		if err != nil {
			return nil, err
		}
		if x.Open != "" {
			m.undecided.Store(key, x)
			return x, nil
		}
		return x, cache.Put(key, x)
	}
	for {
		x, err, shared := m.running.Do(key, lookUpOrCheck)
		switch {
		case err == nil:
			return x.(*Model), nil
		case !shared || ctx.Err() != nil:
			return nil, err
		case !errors.Is(err, context.Canceled) && !errors.Is(err, context.DeadlineExceeded):
			return nil, err
		}
		// The caller that started the check was interrupted, but this one was not.
	}
}

// check model-checks the properties in the TLC configuration c. TLC stops at the first violation,
// so check records it, removes that property and runs TLC again. It ends when a run passes or is
// undecided, or no property is left.
func (m *Models) check(ctx context.Context, l *level, c *config) (*Model, error) {
	out := &Model{Name: l.name, Violated: map[string]Shortest{}}
	for {
		left := c.all()
		if len(left) == 0 {
			return out, nil
		}
		res, err := m.run(ctx, l, c)
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if err != nil {
			res = &tlc.Result{Reason: err.Error()}
		}
		if res.Verdict == tlc.Fail && !slices.Contains(left, res.Property) {
			// TLC does not name violated temporal properties, so check them one by one.
			if res, err = m.findViolated(ctx, l, c); err != nil {
				return nil, err
			}
		}
		switch res.Verdict {
		case tlc.Pass:
			out.Rest, out.States = l.matrixNames(left), int(res.Distinct)
			return out, nil
		case tlc.Undecided:
			out.Rest, out.Open = l.matrixNames(left), res.Reason
			return out, nil
		}
		out.Violated[l.matrixName(res.Property)] = Shortest{len(res.Trace) - 1, int(res.Distinct), clip(summarize(res.Trace))}
		c = c.only(func(p string) bool { return p != res.Property })
	}
}

// findViolated finds out which property failed when TLC does not name it. It runs TLC once for each
// property in the TLC configuration c, and returns the first result that is not a pass.
func (m *Models) findViolated(ctx context.Context, l *level, c *config) (*tlc.Result, error) {
	for _, p := range c.all() {
		res, err := m.run(ctx, l, c.only(func(q string) bool { return p == q }))
		if err != nil {
			return &tlc.Result{Reason: err.Error()}, ctx.Err()
		}
		if res.Verdict == tlc.Fail {
			res.Property = p
		}
		if res.Verdict != tlc.Pass {
			return res, ctx.Err()
		}
	}
	return &tlc.Result{Reason: "TLC reported a violation, but each property holds when checked alone"}, nil
}

// run runs TLC once on model l with the TLC configuration c, which it writes to a temporary
// directory.
func (m *Models) run(ctx context.Context, l *level, c *config) (*tlc.Result, error) {
	into, err := os.MkdirTemp("", "purgelab-matrix-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(into)
	if err := os.WriteFile(filepath.Join(into, "model.cfg"), []byte(c.String()), 0o666); err != nil {
		return nil, err
	}
	spec, err := filepath.Abs(m.o.Dir)
	if err != nil {
		return nil, err
	}
	dir := filepath.Join(spec, filepath.FromSlash(l.dir))
	config, err := filepath.Rel(dir, filepath.Join(into, "model.cfg"))
	if err != nil {
		return nil, err
	}
	return tlc.Run(ctx, m.tool, tlc.Options{
		Dir: dir, Module: l.module + ".tla", Config: config, Library: []string{spec},
		Workers: m.o.Workers, Timeout: m.o.Timeout, Short: true, Name: l.name,
	})
}
