package run

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"purgelab/impl/sim"
	"purgelab/impl/transfer"
	"purgelab/linearizability/strictjson"
	"purgelab/linearizability/verdict"
)

// Policies is a set of sweeps (runs of many seeds) that tests the durability policies, which say
// whether a write is fsynced before it is acknowledged. It has one sweep for each combination of
// purge design ("ordered" or "advance"), cluster size, policy for messages, policy for consumer
// offsets, and compaction on or off. Every event in PolicyTable.Met must occur in some sweep.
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

// PolicyTable is one table of results of the sweeps that test durability policies: either all
// sweeps with journal compaction, or all without. Met lists the events, such as state transfers,
// that must occur in at least one of them; otherwise some guarantee was never tested.
type PolicyTable struct {
	Log    string // whole or compacted
	Met    []string
	Sweeps []PolicySweep
}

// Tables splits sweeps into those without compaction and those with it.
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

// compactedLogEffects lists the events that sweeps with compaction must produce: each outcome of a
// state transfer, and each reason for refusing a snapshot that is common among correct replicas.
// The list omits two rare reasons: that the snapshot would roll back committed state, which takes a
// bug, and that it is from a later incarnation of the partition, which is possible only during a
// very short window.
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

// Sweeps returns the sweeps in the order in which they run.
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

// Clear removes the sweeps' directories from Out if all sweeps finished or if fresh is
// true. Otherwise it leaves them to be resumed.
func (p *Policies) Clear(fresh bool) error {
	for _, s := range p.Sweeps() {
		if fresh {
			break
		}
		text, err := os.ReadFile(filepath.Join(p.Out, s.Name(), stateFile))
		if errors.Is(err, os.ErrNotExist) {
			return nil
		}
		var old Summary
		if err == nil {
			err = strictjson.DecodeOwn(text, &old)
		}
		if err != nil {
			return fmt.Errorf("%s: %s: %w", s.Name(), stateFile, err)
		}
		if slices.Contains(old.Done, false) {
			return nil
		}
	}
	for _, s := range p.Sweeps() {
		if err := os.RemoveAll(filepath.Join(p.Out, s.Name())); err != nil {
			return err
		}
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

// Unmet lists the events that the sweeps are required to exercise but did not.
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

// VerdictOf returns the combined verdict of the sweeps. Finished sweeps fail if an event that they
// are required to exercise never occurred.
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
