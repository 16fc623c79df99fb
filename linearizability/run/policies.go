package run

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"purgelab/impl/sim"
	"purgelab/impl/transfer"
	"purgelab/internal/output"
	"purgelab/linearizability/verdict"
)

// Policies is a set of sweeps (runs of many seeds) that tests the durability policies, which say
// whether a write is fsynced before it is acknowledged. It has one sweep for each combination of
// purge design ("ordered" or "advance"), cluster size, policy for messages, policy for consumer
// offsets, and compaction on or off. For coverage, certain events, such as an interrupted state
// transfer, must each occur in at least one sweep.
type Policies struct {
	Settings Settings // shared; Design, Replicas, Messages, Bookmarks and CompactOps are overridden
	From, To uint64   // seeds of each sweep
	Jobs     int      // runs at a time; one per core when 0
	// Out is a directory with one subdirectory for each sweep; see Sweep.Out.
	Out string
	// Progress, if not nil, is called after each run with the runs made so far.
	Progress func(done, total int)
}

// PolicySweep is the sweep for one combination of design, cluster size, durability policies and
// compaction.
type PolicySweep struct {
	Settings Settings
	Summary  *Summary // nil if the sweep has not started
}

// Name returns the name of the sweep's directory.
func (s *PolicySweep) Name() string {
	x := &s.Settings
	name := fmt.Sprintf("%s-%d-%s-%s", x.Design, x.Replicas, x.Messages, x.Bookmarks)
	if x.CompactOps > 0 {
		name += "-compacted"
	}
	return name
}

// compactOps is the journal length that triggers compaction. It is small enough to make state
// transfers common.
const compactOps = 6

// PolicyTable is a table of results from testing the durability (fsync) policies, with one sweep of
// seeds per configuration. There is one table with Raft log compaction and one without. The Met field
// names the events, such as state transfers, that at least one sweep must exercise.
type PolicyTable struct {
	Log    string // whole or compacted
	Met    []string
	Sweeps []PolicySweep
}

// Tables splits the results of the durability policy tests into two tables: the configurations
// without Raft log compaction, and those with it.
func Tables(all []PolicySweep) []PolicyTable {
	whole, compacted := PolicyTable{Log: "whole", Met: wholeLogEffects}, PolicyTable{Log: fmt.Sprintf("compacted to %d ops", compactOps), Met: compactedLogEffects()}
	for _, s := range all {
		t := &whole
		if s.Settings.CompactOps > 0 {
			t = &compacted
		}
		t.Sweeps = append(t.Sweeps, s)
	}
	return []PolicyTable{whole, compacted}
}

var wholeLogEffects = []string{
	"replicas that lost their memory", "suspects rejoined", "memberships changed", "incarnations begun", "acknowledged operations lost",
	"disks replaced", "foreign disks refused", "replicas of the plane rejoined",
}

// compactedLogEffects lists the events that the durability policy tests must cover when Raft log
// compaction is on. These are each outcome of a state transfer, and each common reason for refusing a
// snapshot.
//
// Two reasons are too rare to require. A snapshot that would roll back committed state takes a bug.
// One from a later incarnation of the partition is possible only during a very short window.
func compactedLogEffects() []string {
	out := []string{"transfers started", "transfers interrupted", "transfers resumed", "transfers resumed elsewhere", "transfers completed", "purges amid a transfer"}
	for _, r := range []transfer.Reason{
		transfer.OlderIncarnation, transfer.NotAbove, transfer.Contradiction, transfer.WrongChecksum, transfer.WrongChunk, transfer.AnotherOffer,
		transfer.Behind, transfer.Recovering, transfer.Suspect,
	} {
		out = append(out, sim.Refused(r))
	}
	return out
}

// Sweeps returns the configurations to simulate, in execution order. There is one sweep of seeds for
// each combination of log compaction, purge design, cluster size and durability policies.
func (p *Policies) Sweeps() []PolicySweep {
	var out []PolicySweep
	for _, compact := range []int{0, compactOps} {
		for _, design := range []string{"ordered", "advance"} {
			for _, replicas := range []int{1, 3, 5} {
				for _, messages := range []string{"persisted", "replicated"} {
					for _, bookmarks := range []string{"persisted", "replicated"} {
						s := p.Settings
						s.Design, s.Replicas, s.Messages, s.Bookmarks, s.CompactOps = design, replicas, messages, bookmarks, compact
						out = append(out, PolicySweep{Settings: s})
					}
				}
			}
		}
	}
	return out
}

// Run executes the sweeps one after another. If ctx ends, it returns the results so far,
// and a later call with the same Out resumes.
func (p *Policies) Run(ctx context.Context) ([]PolicySweep, error) {
	all := p.Sweeps()
	each := int(p.To - p.From + 1)
	for i := range all {
		if ctx.Err() != nil {
			return all, nil
		}
		w := &Sweep{Settings: all[i].Settings, From: p.From, To: p.To, Jobs: p.Jobs}
		if p.Out != "" {
			w.Out = filepath.Join(p.Out, all[i].Name())
		}
		if p.Progress != nil {
			w.Progress = func(s *Summary) { p.Progress(i*each+s.Runs, len(all)*each) }
		}
		var err error
		if all[i].Summary, err = w.Run(ctx); err != nil && ctx.Err() == nil {
			return all, fmt.Errorf("%s: %w", all[i].Name(), err)
		}
	}
	return all, nil
}

// Clear deletes the output of an earlier test of the durability policies from the directory p.Out. If
// that test is unfinished, Clear keeps the output so that it can resume, unless fresh is true.
func (p *Policies) Clear(fresh bool) error {
	for _, s := range p.Sweeps() {
		if fresh {
			break
		}
		old, err := ReadSweep(filepath.Join(p.Out, s.Name()))
		if err != nil {
			return fmt.Errorf("%w; remove the file or use --fresh", err)
		}
		if old == nil || slices.Contains(old.Done, false) {
			return nil
		}
	}
	for _, s := range p.Sweeps() {
		dir := filepath.Join(p.Out, s.Name())
		if err := ClearSweep(dir); err != nil {
			return err
		}
		output.RemoveIfEmpty(dir)
	}
	return nil
}

// Sum adds up the sweeps' counters of events, such as crashes and state transfers.
func Sum(list []PolicySweep) (e sim.Effects) {
	for i := range list {
		if s := list[i].Summary; s != nil {
			e.Add(s.Effects)
		}
	}
	return e
}

// Unmet lists the coverage gaps of the durability policy tests: required events, such as an
// interrupted state transfer, that occurred in none of the runs.
func Unmet(list []PolicySweep) []string {
	var out []string
	for _, t := range Tables(list) {
		e := Sum(t.Sweeps)
		e.Each(func(name string, n int) {
			if n == 0 && slices.Contains(t.Met, name) {
				out = append(out, name)
			}
		})
	}
	return out
}

// VerdictOf returns the combined verdict of the durability policy tests. Even if all runs pass, the
// verdict is a failure if they never covered a required event, such as an interrupted state transfer.
func VerdictOf(list []PolicySweep) verdict.Verdict {
	v := verdict.Pass
	for i := range list {
		if s := list[i].Summary; s == nil {
			v = verdict.Worst(v, verdict.Undecided)
		} else {
			v = verdict.Worst(v, s.Verdict())
		}
	}
	if v == verdict.Pass && len(Unmet(list)) > 0 {
		return verdict.Fail
	}
	return v
}
