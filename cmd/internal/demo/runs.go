package demo

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"purgelab/cmd/internal/effects"
	"purgelab/cmd/internal/rundir"
	"purgelab/cmd/internal/sweeps"
	"purgelab/impl/sim"
	"purgelab/internal/text"
	"purgelab/linearizability/report"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/verdict"
	"purgelab/traces"
)

// compactOps is a threshold for journal compaction, in ops. It is so low that a lagging replica
// needs a state transfer to catch up.
const compactOps = 6

// configurations are the clusters that the demo runs, each under all faults. Weights
// divide the runs among them.
var configurations = []struct {
	design                       string
	replicas, compactOps, weight int
}{
	{"ordered", 3, 0, 2},
	{"ordered", 3, compactOps, 3},
	{"ordered", 5, compactOps, 1},
	{"ordered", 1, 0, 1},
	{"advance", 3, compactOps, 2},
	{"reset-record", 3, 0, 2},
	{"reset-record", 1, 0, 1},
}

// drawnTuning lists the low-level parameters that each seed of the demo chooses at random. The
// others keep their defaults: some are slow, and with some, such as a write buffer or an external
// store, a correct replica takes steps that the specification does not model.
var drawnTuning = []string{
	"async-fsync", "preallocate", "fsync-ms", "disk-work-ms", "clock-skew-ms", "clock-drift", "election-ticks",
	"sessions", "checkpoint-ops", "segment-bytes", "journal-bytes", "compact-bytes", "bookmark-weight", "keys",
}

// varied returns run settings with the given design, cluster size and compaction threshold. Each
// run's seed chooses the other settings at random.
func varied(design string, replicas, compactOps int) run.Settings {
	var defaults []string
	for _, name := range run.TuningNames() {
		if !slices.Contains(drawnTuning, name) {
			defaults = append(defaults, name+"=0")
		}
	}
	return run.Settings{
		Design: design, Replicas: replicas, CompactOps: compactOps, Faults: string(faults.All), Vary: true, Fixed: "compact-ops,variant",
		// Compare the designs under the policies and positions that give the strongest guarantees.
		Messages: "persisted", Bookmarks: "persisted", Positions: "tagged",
		Ops:  150, // TLC validates longer traces too slowly for the time budget
		Tune: strings.Join(defaults, ","),
	}
}

// maxFailingSamples limits the failing runs that the demo keeps per cluster configuration.
const maxFailingSamples = 3

// sample is a simulated run that the demo shows in its report: its files are kept, and its trace is
// validated against the specification. demo.samples[i] is shown as page.Runs[i].
type sample struct {
	name, dir string
	trace     *traces.Trace
	topics    counts // how often each topic occurs in the trace
}

// clusterName returns the demo's label for a cluster configuration, such as "ordered, 3 replicas".
func clusterName(s *run.Settings) string {
	name := s.Design + ", " + text.Plural(s.Replicas, "replica")
	if s.CompactOps > 0 {
		name += ", compacted"
	}
	return name
}

// checkRuns simulates many seeds of each cluster configuration, and keeps some runs as samples.
func (d *demo) checkRuns(ctx context.Context) error {
	weights := 0
	for _, c := range configurations {
		weights += c.weight
	}
	var observed sim.Effects
	injected := map[faults.Kind]int{}
	for _, c := range configurations {
		s := varied(c.design, c.replicas, c.compactOps)
		if err := s.Complete(); err != nil {
			return err
		}
		begun := time.Now()
		sum, bySeed, err := d.sweep(ctx, s, max(d.Runs*c.weight/weights, 1))
		if err != nil {
			return fmt.Errorf("%s: %w", clusterName(&s), err)
		}
		var seen counts
		for _, n := range bySeed {
			seen.add(n)
		}
		d.addSweep(&s, sum, seen, time.Since(begun).Seconds())
		observed.Add(sum.Effects)
		for k, n := range sum.Faults {
			injected[k] += n
		}
		// Prefer runs with a violation, even an expected one, as samples: they are more informative.
		if len(sum.Reds) > 0 {
			maps.DeleteFunc(bySeed, func(seed uint64, _ counts) bool {
				return !slices.ContainsFunc(sum.Reds, func(r run.Failure) bool { return r.Seed == seed })
			})
		}
		for _, seed := range sampleSeeds(unexpected(sum.Reds), bySeed) {
			s.Seed = seed
			if err := d.keep(ctx, s); err != nil {
				return err
			}
		}
	}
	d.page.Faults = effects.Counters(injected, &observed)
	for topic := range searches {
		if slices.ContainsFunc(d.samples, func(s sample) bool { return s.topics[topic] > 0 }) {
			continue
		}
		if err := d.findSample(ctx, topic); err != nil {
			return err
		}
	}
	return nil
}

// searches gives the settings of the extra runs that the demo tries if none of its sample runs shows
// a purge, a retry, a recovery or a state transfer. A retry usually needs extra runs: the metadata
// plane deduplicates most retried purges, so they never appear in a partition's trace.
var searches = [numTopics]struct {
	faults     faults.Class
	compactOps int
	found      string
}{
	purge:    {faults.Process, 0, "a purge completes"},
	retry:    {faults.Network, 0, "a retried purge is committed twice"},
	recovery: {faults.Process, 0, "a replica recovers"},
	transfer: {faults.Transfer, compactOps, "a snapshot is installed"},
}

// findSample simulates more runs until one exercises a given behaviour, such as a retried purge, and
// keeps that run. The parameter topic selects the behaviour; it is not a broker topic. The search
// also stops at a run that does not pass, and reports it.
func (d *demo) findSample(ctx context.Context, topic int) error {
	search := searches[topic]
	s := run.Settings{Design: "ordered", Replicas: 3, Faults: string(search.faults), CompactOps: search.compactOps}
	if err := s.Complete(); err != nil {
		return err
	}
	step, done := d.Stage("searching for a run in which "+search.found, d.Runs)
	defer done()
	for s.Seed = 1; s.Seed <= uint64(d.Runs); s.Seed++ {
		r, err := run.Run(ctx, s)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return fmt.Errorf("seed %d: %w", s.Seed, err)
		}
		step()
		if r.Verdict == verdict.Pass && countEvents(s.Design, r.Trace)[topic] == 0 {
			continue
		}
		seen := countRun(r)
		c := report.Check{
			Layer: layerRuns, Name: clusterName(&s), Topics: seen.String(),
			Detail: fmt.Sprintf("seed %d, %s faults only: %s", s.Seed, s.Faults, search.found),
		}
		if r.Verdict == verdict.Pass {
			d.inRuns.add(seen)
		} else {
			property, reason := r.FirstFailure()
			c.Property, c.Detail, c.Replay = property, cmp.Or(text.Reason(property, reason), "no verdict was reached"), s.Replay()
		}
		d.add(c, r.Verdict)
		return d.keep(ctx, s)
	}
	return nil
}

// sweep runs seeds 1 to n. For each run that reached a verdict, it counts the purges, retries,
// recoveries and state transfers.
func (d *demo) sweep(ctx context.Context, s run.Settings, n int) (*run.Summary, map[uint64]counts, error) {
	step, done := d.Stage(fmt.Sprintf("simulating %s under faults: %s", text.Plural(n, "run"), clusterName(&s)), n)
	defer done()
	var mu sync.Mutex
	bySeed := map[uint64]counts{}
	sweep := run.Sweep{
		Settings: s, From: 1, To: uint64(n),
		Progress: func(*run.Summary) { step() },
		Observe: func(r *run.Result) {
			mu.Lock()
			defer mu.Unlock()
			if r.Verdict != verdict.Undecided {
				bySeed[r.Settings.Seed] = countRun(r)
			}
			d.tally.add(r)
		},
	}
	sum, err := sweep.Run(ctx)
	if sum != nil && ctx.Err() != nil {
		err = nil // the summary reports the missing runs as undecided
	}
	return sum, bySeed, err
}

// unexpected returns the failing runs with a violation that no documented cause explains.
func unexpected(failing []run.Failure) []run.Failure {
	return slices.DeleteFunc(slices.Clone(failing), func(r run.Failure) bool { return r.Expected() })
}

// addSweep adds a summary row for a sweep of seeds to the demo's report. Runs that failed
// unexpectedly or are undecided get further rows, one per probable cause.
func (d *demo) addSweep(s *run.Settings, sum *run.Summary, seen counts, seconds float64) {
	filtered := *sum
	filtered.Reds = unexpected(sum.Reds)
	v, expected := filtered.Verdict(), len(sum.Reds)-len(filtered.Reds)
	var outcomes []string
	for _, o := range []struct {
		n    int
		what string
	}{
		{sum.Passed(), "pass"},
		{len(filtered.Reds), "fail"},
		{len(sum.Undecided), "undecided"},
		{len(sum.Done) - sum.Runs, "not run"},
		{expected, "with expected violations"},
		{sum.Unanswered.Runs, "without a reply"},
	} {
		if o.n > 0 {
			outcomes = append(outcomes, fmt.Sprintf("%d %s", o.n, o.what))
		}
	}
	c := report.Check{
		Layer: layerRuns, Name: clusterName(s), Topics: seen.String(), Seconds: seconds,
		Detail: fmt.Sprintf("seeds %d..%d: %s; %s", sum.From, sum.To, strings.Join(outcomes, ", "), sweeps.Checkers(sum)),
	}
	if expected > 0 && v == verdict.Pass {
		c.Verdict, c.Replay = report.Listed, sum.Reds[0].Replay
	}
	d.add(c, v)
	d.inRuns.add(seen)
	for _, g := range slices.Concat(run.Groups(filtered.Reds), run.Groups(sum.Undecided)) {
		r := g.Cheapest
		c := report.Check{
			Layer: layerRuns, Name: fmt.Sprintf("%s, seed %d", clusterName(s), r.Seed),
			Property: r.Property, Detail: text.Reason(r.Property, r.Reason), Replay: r.Replay,
		}
		if others := text.OtherSeeds(g.Seeds, r.Seed); others != "" {
			c.Detail += "; also seeds " + others
		}
		d.add(c, r.Verdict)
	}
}

// sampleSeeds chooses the runs to keep: the first failing ones, and the lowest seed among those
// that exercise the most demo topics (purge, retry, recovery, transfer).
func sampleSeeds(failing []run.Failure, bySeed map[uint64]counts) []uint64 {
	var seeds []uint64
	for _, r := range failing[:min(len(failing), maxFailingSamples)] {
		seeds = append(seeds, r.Seed)
	}
	if len(bySeed) == 0 {
		return seeds
	}
	best := slices.MaxFunc(slices.Sorted(maps.Keys(bySeed)), func(a, b uint64) int {
		return cmp.Compare(len(bySeed[a].occurred()), len(bySeed[b].occurred()))
	})
	if !slices.Contains(seeds, best) {
		seeds = append(seeds, best)
	}
	return seeds
}

// keep repeats a simulated run, this time recording its trace, and writes the run's files to a
// directory.
func (d *demo) keep(ctx context.Context, s run.Settings) error {
	r, err := run.Run(ctx, s)
	if ctx.Err() != nil {
		return nil
	}
	if err != nil {
		return fmt.Errorf("seed %d: %w", s.Seed, err)
	}
	cluster := fmt.Sprintf("%s-%d", s.Design, s.Replicas)
	if s.CompactOps > 0 {
		cluster += "-compacted"
	}
	if s.Faults != string(faults.All) {
		cluster += "-" + s.Faults
	}
	name := fmt.Sprintf("%s-seed-%d", cluster, s.Seed)
	dir := filepath.Join(d.Out, name)
	if err := rundir.Write(dir, r, nil); err != nil {
		return err
	}
	stored, err := rundir.Read(dir)
	if err != nil {
		return err
	}
	trace, err := traces.ReadFile(filepath.Join(dir, run.TraceFile))
	if err != nil {
		return err
	}
	section := stored.Section()
	if r.Verdict == verdict.Fail && !slices.ContainsFunc(section.Violations, func(v report.Violation) bool { return !v.Expected }) {
		section.Verdict = report.Listed
	}
	d.samples = append(d.samples, sample{name, dir, trace, countEvents(s.Design, r.Trace)})
	d.page.Runs = append(d.page.Runs, section)
	return nil
}
