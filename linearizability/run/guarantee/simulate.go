package guarantee

import (
	"context"
	"fmt"
	"slices"

	"purgelab/internal/batch"
	"purgelab/linearizability/check"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/run/invariant"
	"purgelab/linearizability/verdict"
)

// DefaultRuns is the default number of simulated runs per configuration and fault class.
const DefaultRuns = 500

// runOps is the number of operations per run: enough for several purges and faults.
const runOps = 200

// compactOps is the journal length, in entries, that triggers compaction in the simulated runs that
// test snapshot transfer. It is low enough that a replica which misses one or two purges needs a
// snapshot.
const compactOps = 15

// Settings returns the settings of one simulated run of configuration s under a fault class.
func Settings(s Subject, class faults.Class, seed uint64) run.Settings {
	out := run.Settings{
		Seed: seed, Design: s.Design, Variant: s.Variant, Positions: s.Positions, Messages: s.Messages, Bookmarks: s.Bookmarks,
		Faults: string(class), Ops: runOps, NoTrace: true,
	}
	switch class {
	case faults.PowerMinority, faults.PowerMajority:
		out.Replicas = 5
	case faults.Topic:
		out.Partitions, out.PurgeAck = 2, "accepted"
	case faults.Transfer:
		out.CompactOps = compactOps
	}
	if s.Replicas == 1 {
		out.Replicas = 1
	}
	return out
}

// Unasked returns the reason why configuration s is not simulated under a fault class, or "" if it is.
func Unasked(s Subject, class faults.Class) string {
	switch {
	case s.Replicas == 1 && (class == faults.LeaderChange || class == faults.PowerOne || class == faults.PowerMinority || class == faults.PowerMajority):
		return "there is only one machine (see power-all)"
	case s.Design == "advance" && class == faults.Topic:
		return "delete-records is requested separately for each partition"
	case s.Replicas == 1 && class == faults.Transfer:
		return "a single replica has no peer to send it a snapshot"
	case s.Design == "reset-record" && class == faults.Transfer:
		return "the model MCTransferReset covers snapshot installs for this design"
	case s.Design == "reset-record" && (s.Messages == replicated || s.Bookmarks == replicated) && class != faults.PowerAll:
		return "with a replicated policy, this design is checked only under power-all"
	}
	return ""
}

// Simulated summarizes the runs of one configuration under one fault class.
type Simulated struct {
	Runs int `json:"runs"`
	// Met counts the runs in which a fault of the class took effect.
	Met int `json:"met"`
	// Lost counts acknowledged operations that a new incarnation lacked.
	Lost int `json:"lost,omitempty"`
	// Waived counts, by check, the runs with a violation that the policy allows.
	Waived map[string]int `json:"waived,omitempty"`
	// Red holds, for each violated property, the failing run with the lowest seed.
	Red map[string]Sighting `json:"red,omitempty"`
	// Open holds, for each property that was undecided in some run, one such reason.
	Open map[string]string `json:"open,omitempty"`
}

// Sighting is the first simulated run that violates a property, with the number of runs that do.
type Sighting struct {
	Seed   uint64 `json:"seed"`
	In     int    `json:"in"` // the number of runs that violate the property
	Reason string `json:"reason"`
}

// Simulate runs configuration s under a fault class with the seeds 1 to n, jobs at a time. It calls
// progress, if that is not nil, after each run. If ctx ends, it returns an error.
func Simulate(ctx context.Context, s Subject, class faults.Class, n, jobs int, progress func()) (*Simulated, error) {
	out := &Simulated{Red: map[string]Sighting{}, Open: map[string]string{}}
	err := batch.Run(ctx, jobs, batch.Range(n), func(ctx context.Context, i int) (*run.Result, error) {
		r, err := run.Run(ctx, Settings(s, class, uint64(i+1)))
		if err != nil {
			return nil, fmt.Errorf("%s, %s, seed %d: %w", s.Name(), class, i+1, err)
		}
		return r, ctx.Err()
	}, func(_ int, r *run.Result) {
		out.add(class, r)
		if progress != nil {
			progress()
		}
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

func (m *Simulated) add(class faults.Class, r *run.Result) {
	m.Runs++
	if class.Met(r.Faults, &r.Effects) {
		m.Met++
	}
	m.Lost += r.Effects.LostAcked
	for _, v := range r.Waived {
		if m.Waived == nil {
			m.Waived = map[string]int{}
		}
		m.Waived[v.Check]++
	}
	for _, x := range results(r) {
		switch x.Verdict {
		case verdict.Fail:
			seen, ok := m.Red[x.Property]
			if seed := r.Settings.Seed; !ok || seed < seen.Seed {
				seen.Seed, seen.Reason = seed, clip(x.Reason)
			}
			seen.In++
			m.Red[x.Property] = seen
		case verdict.Undecided:
			if x.Property != check.Property || answered(r) {
				m.Open[x.Property] = clip(x.Reason)
			}
		}
	}
}

// results returns the verdict of a run on each property. For the matrix, a waived violation is a violation.
func results(r *run.Result) []verdict.Result {
	out := slices.Clone(r.Results)
	for _, v := range r.Waived {
		if !slices.ContainsFunc(out, func(x verdict.Result) bool { return x.Property == v.Property }) {
			out = append(out, verdict.Result{Verdict: verdict.Fail, Property: v.Property, Reason: v.String()})
		}
	}
	return out
}

// violations returns the reason for each property that a run violates.
func violations(r *run.Result) map[string]string {
	out := map[string]string{}
	for _, x := range results(r) {
		if x.Verdict == verdict.Fail {
			out[x.Property] = x.Reason
		}
	}
	return out
}

// answered reports whether a simulated run has any reply to check. A run has none, and is
// ignored, if its only replica stops on disk corruption before its first reply.
func answered(r *run.Result) bool {
	return !r.Unanswered() && slices.ContainsFunc(r.Checked, func(p check.Result) bool { return p.Operations > 0 })
}

// unchecked lists the properties for which the simulator has no check of their own. Each maps to a
// note on how other checks cover it.
var unchecked = map[string]string{
	"EarliestIsStart": "runs check it as part of Linearizable",
	"InstallAtomic":   "runs check the state after an interrupted install through the other properties",
}

// finding returns what the simulated runs showed about one property.
func (m *Simulated) finding(s Subject, class faults.Class, property string) Finding {
	out := Finding{Outcome: Holds, Runs: m.Runs}
	switch {
	case slices.Contains(s.checkedByRuns(class), property):
	case slices.Contains(invariant.Installs, property):
		return Finding{Outcome: NotAsked, Text: "no snapshot is installed under this class"}
	default:
		return Finding{Outcome: NotAsked, Text: unchecked[property]}
	}
	seen, violated := m.Red[property]
	why, open := m.Open[property]
	switch {
	case violated:
		settings := Settings(s, class, seen.Seed)
		if err := settings.Complete(); err != nil {
			panic(err) // these settings have been run
		}
		out.Outcome, out.Evidence = Violated, settings.Replay()
		out.Text = fmt.Sprintf("in %d of %d runs; %s", seen.In, m.Runs, seen.Reason)
	case open:
		out.Outcome, out.Text = Undecided, why
	case m.Met == 0:
		out.Outcome, out.Text = NotMet, "no fault of the class took effect in any run"
	}
	return out
}
