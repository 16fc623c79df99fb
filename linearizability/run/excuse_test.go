package run

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/internal/suite"
	"purgelab/linearizability/check"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/run/invariant"
	"purgelab/linearizability/verdict"
	"purgelab/model/op"
)

// An excuse is a reason for which a sweep tolerates harm. These three are not among invariant.Causes.
const (
	lostOperations = "lost-operations"
	withoutReply   = "Unanswered" // the field of Summary
	forcedByRight  = "Forced"     // likewise
)

// opener opens a replica that may have a planted bug.
type opener = func(replica.Config) (sim.Member, error)

// excuseCase holds the two planted bugs of an excuse.
type excuseCase struct {
	// rightly are settings in which the excuse occurs with correct replicas.
	rightly Settings
	// harm returns a bug that does harm which the excuse does not explain, from the moment at which the excuse
	// has occurred. It sets done when it has.
	harm func(since invariant.Violation, done *bool) opener

	// forgery produces the excuse in a run of the settings wrongly, and must fail the check forgeryFails.
	wrongly      Settings
	forgery      func() opener
	forgeryFails string

	// aim, if not nil, returns the faults of a seed, given its run without them.
	aim func(*Result) *faults.Plan
}

// aimed returns the settings with the faults of one seed.
func (c excuseCase) aimed(t *testing.T, s Settings, seed uint64) Settings {
	if c.aim != nil {
		r, _ := sweepSeed(t, s, seed, nil)
		s.Plan = c.aim(r)
	}
	return s
}

// endIncarnationAfterDiscard leaves a partition two logs, one of which has just discarded messages.
func endIncarnationAfterDiscard(r *Result) *faults.Plan {
	i := slices.IndexFunc(r.Trace, func(e observe.Event) bool { return e.Action == observe.Discard })
	if i < 0 {
		return plan()
	}
	at, other := r.Trace[i].Time+3, r.Trace[i].Replica%3+1
	return plan(
		faults.Fault{At: at, For: 20, Kind: faults.ReplaceDisk, Replicas: []int{other}},
		faults.Fault{At: at, For: 50, Kind: faults.PowerLoss, Replicas: []int{1, 2, 3}},
	)
}

func plan(list ...faults.Fault) *faults.Plan { return &faults.Plan{Faults: list} }

// excuseCases returns the cases by the name of their excuse.
func excuseCases() map[string]excuseCase {
	outage := func(kind faults.Kind, replicas ...int) faults.Fault {
		return faults.Fault{At: 700, For: 50, Kind: kind, Replicas: replicas}
	}
	resets := func(replicas int, variant, messages, bookmarks string, p *faults.Plan) Settings {
		return Settings{Design: "reset-record", Replicas: replicas, Variant: variant, Messages: messages, Bookmarks: bookmarks, Plan: p}
	}
	const p, r = "persisted", "replicated"
	apart, agreed := resets(3, "", p, p, plan()), resets(3, "", p, p, plan())
	apart.Tune, agreed.Tune = "agreed-floors=0", "agreed-floors=1"
	deposed := resets(3, "", p, p, plan(faults.Fault{At: 400, For: 400, Kind: faults.Partition, Replicas: []int{0}, OneWay: "out"}))
	deposed.Tune = "agreed-floors=0,purge-weight=5,election-ticks=10,plane-heartbeat=3"
	forgetUnlinks := faults.Fault{At: 100, For: 2000, Kind: faults.DiskFault, Replicas: []int{1}, Rule: "names-forget label=purge.bookmark times=2"}
	noDirSync := resets(1, "retry-sync", p, p, plan(outage(faults.PowerLoss, 1)))
	noDirSync.Defect = "bookmark-no-dirsync"
	keptFloor := resets(1, "", r, r, plan(outage(faults.PowerLoss, 1)))
	keptFloor.Defect = "floor-kept-across-sequences"
	unusedLie := faults.Fault{At: 0, For: 2000, Kind: faults.Lie, Replicas: []int{1}, Rule: "drop-write label=no.such.call"}
	earlyCrash := faults.Fault{At: 1, For: 10, Kind: faults.ProcessCrash, Replicas: []int{1}}
	rushes := Settings{
		Design: "advance", Replicas: 3, Messages: p, Bookmarks: r, CompactOps: 6, Plan: plan(),
		Tune: "disk-kib=256,stores=0,election-ticks=10,checkpoint-ops=1000,rushes=3,repairs=0",
	}

	return map[string]excuseCase{
		forcedByRight: {
			rightly: rushes, harm: inventPayloads,
			wrongly: rushes, forgery: discountDiscards, forgeryFails: "intact-log-discounted",
			aim: endIncarnationAfterDiscard,
		},
		"floors-differ": {
			rightly: apart, harm: inventPayloads,
			wrongly: agreed, forgery: postponePurges, forgeryFails: "reset-postponed",
		},
		"floor-ahead": {
			rightly: deposed, harm: inventPayloads,
			wrongly: agreed, forgery: overstateFloors, forgeryFails: "floor-is-not-journal-end",
		},
		"floor-kept": {
			rightly: resets(1, "keep-floor", r, r, plan(outage(faults.PowerLoss, 1))), harm: loseBookmarks,
			wrongly: keptFloor, forgeryFails: "floor-survives-renumbering",
		},
		"sync-retried": {
			rightly: resets(1, "retry-sync", p, p, plan(forgetUnlinks, outage(faults.PowerLoss, 1))), harm: inventPayloads,
			wrongly: noDirSync, forgery: claimFailedSyncs, forgeryFails: "bookmark-below-floor",
		},
		"journal-lost": {
			rightly: resets(1, "", p, r, plan(outage(faults.PowerLoss, 1))), harm: loseBookmarks,
			wrongly: resets(1, "", p, r, plan(outage(faults.ProcessCrash, 1))), forgery: loseWritesInProcessCrashes, forgeryFails: "committed-op-differs",
		},
		"bare-offset": {
			rightly: Settings{Design: "ordered", Replicas: 1, Positions: "bare", Plan: plan()}, harm: inventPayloads,
			wrongly: Settings{Design: "ordered", Replicas: 1, Positions: "tagged", Plan: plan()}, forgery: ignoreGenerations, forgeryFails: "late-bookmark",
		},
		"removal-lost": {
			rightly: Settings{Design: "advance", Replicas: 1, Messages: r, Bookmarks: r, Faults: string(faults.PowerAll)}, harm: inventPayloads,
			wrongly: Settings{Design: "advance", Replicas: 1, Messages: p, Bookmarks: r, Faults: string(faults.PowerAll)},
			forgery: ignorePolicy, forgeryFails: "removed-message-returned",
		},
		lostOperations: {
			rightly: Settings{Design: "ordered", Replicas: 1, Messages: r, Bookmarks: r, Plan: plan(outage(faults.PowerLoss, 1))}, harm: inventPayloads,
			wrongly: Settings{Design: "ordered", Replicas: 1, Messages: r, Bookmarks: r, Plan: plan(outage(faults.ProcessCrash, 1)), Tune: "repairs=0"},
			forgery: loseWritesInProcessCrashes, forgeryFails: "loss-without-fault",
		},
		withoutReply: {
			rightly: Settings{Design: "ordered", Replicas: 1, Plan: plan(faults.Fault{At: 1, For: 10, Kind: faults.Rot, Replicas: []int{1}, Record: "member"}, outage(faults.ProcessCrash, 1))},
			harm:    failLaterBoots,
			wrongly: Settings{Design: "ordered", Replicas: 1, Plan: plan(unusedLie, earlyCrash)}, forgery: claimCorruption, forgeryFails: "replica-finds-corruption",
		},
	}
}

// excuses lists the causes, the allowance for lost operations, and each further count of runs in a Summary.
func excuses() []string {
	names := []string{lostOperations}
	for _, c := range invariant.Causes {
		names = append(names, c.Name)
	}
	for f := range reflect.TypeFor[Summary]().Fields() {
		if strings.HasSuffix(f.Type.String(), "Tally") && f.Name != "Expected" && f.Name != "Waived" { // these count the runs of causes
			names = append(names, f.Name)
		}
	}
	return names
}

// For each excuse, a bug that produces it wrongly fails a sweep, and so does one that hides behind it.
func TestExcusesAreCheckedAndNarrow(t *testing.T) {
	suite.Integration(t)
	const seeds = 20
	cases := excuseCases()
	require.ElementsMatch(t, excuses(), slices.Collect(maps.Keys(cases)), "each excuse needs its two planted bugs")
	for name, c := range cases {
		t.Run(name+"/produced wrongly", func(t *testing.T) {
			for seed := uint64(1); seed <= seeds; seed++ {
				var open opener
				if c.forgery != nil {
					open = c.forgery()
				}
				r, failed := sweepSeed(t, c.aimed(t, c.wrongly, seed), seed, open)
				if i := slices.IndexFunc(r.Violations, func(v invariant.Violation) bool { return v.Check == c.forgeryFails }); i >= 0 {
					require.True(t, failed, r.Settings.Replay())
					require.Empty(t, r.Violations[i].Cause)
					return
				}
			}
			t.Errorf("no seed fails the check %s", c.forgeryFails)
		})
		t.Run(name+"/unrelated harm", func(t *testing.T) {
			for seed := uint64(1); seed <= seeds; seed++ {
				rightly := c.aimed(t, c.rightly, seed)
				r, failed := sweepSeed(t, rightly, seed, nil)
				require.False(t, failed, r.Settings.Replay())
				since, ok := firstExcused(r, name)
				if !ok {
					continue
				}
				done := false
				r, failed = sweepSeed(t, rightly, seed, c.harm(since, &done))
				if done {
					require.True(t, failed, r.Settings.Replay())
					return
				}
			}
			t.Error("no seed has both the excuse and the harm")
		})
	}
}

// sweepSeed runs an exploring sweep of one seed, and reports whether it has failed.
func sweepSeed(t *testing.T, s Settings, seed uint64, open opener) (r *Result, failed bool) {
	t.Helper()
	s.Explore, s.Ops, s.Clients, s.Partitions, s.Fixed = true, 200, 4, 1, "variant,recreate"
	s.Positions = cmp.Or(s.Positions, "tagged")
	w := Sweep{Settings: s, From: seed, To: seed, Out: t.TempDir(), Observe: func(x *Result) { r = x }, open: open}
	sum, err := w.Run(t.Context())
	require.NoError(t, err)
	require.Equal(t, min(r.Effects.Stalled, 1), sum.Forced.Runs)
	return r, len(sum.Reds) > 0
}

// firstExcused returns the time and the generation in which an excuse first applied in a run.
func firstExcused(r *Result, excuse string) (since invariant.Violation, ok bool) {
	switch excuse {
	case withoutReply:
		return since, r.Unanswered()
	case "floor-ahead": // the floors then differ too, and violations name that cause
		resets := map[int]observe.Event{}
		for _, e := range r.Trace {
			if e.Action == observe.ResetRecord {
				resets[e.Replica] = e
			} else if reset := resets[e.Replica]; e.Action == observe.Journal && e.Op <= reset.Op {
				return invariant.Violation{At: e.Time, Generation: reset.Generation}, true
			}
		}
		return since, false
	case "removal-lost":
		if len(r.Waived) == 0 {
			return since, false
		}
		return r.Waived[0], true
	case lostOperations, forcedByRight:
		i := slices.IndexFunc(r.Trace, func(e observe.Event) bool { return e.Action == observe.NewIncarnation })
		if excuse == lostOperations && r.Effects.LostAcked == 0 || excuse == forcedByRight && r.Effects.Stalled == 0 {
			return since, false
		}
		return invariant.Violation{At: r.Trace[i].Time, Generation: r.Trace[i].Generation}, true
	}
	i := slices.IndexFunc(r.Violations, func(v invariant.Violation) bool { return v.Cause == excuse && v.Trial == "" })
	if i < 0 {
		return since, false
	}
	return r.Violations[i], true
}

// Floors that differ explain nothing in a history after the next purge on which all replicas agree, and nothing before
// their own. The reply is changed in the history alone, so only the linearizability check can see it.
func TestHistoryIsCheckedOutsideTheDoubt(t *testing.T) {
	var before, after bool
	for seed := uint64(1); seed <= 20 && !(before && after); seed++ {
		s := Settings{Seed: seed, Design: "reset-record", Ops: 200, Faults: "network", Tune: "purge-weight=2"}
		require.NoError(t, s.Draw())
		m, err := simulate(t.Context(), &s, nil)
		require.NoError(t, err)
		r := m.evaluate(t.Context())
		if !r.Expected() {
			continue
		}
		doubted := map[op.Generation]bool{}
		for _, v := range r.Violations {
			doubted[v.Generation] = true
		}
		ops, err := r.operations()
		require.NoError(t, err)
		rest, _ := m.watch.Undisputed(ops, r.Millis)
		for _, o := range rest {
			if len(o.Answer.Records) == 0 {
				continue
			}
			g := o.ReplicaReply(nil).Position.Generation
			require.False(t, doubted[g], "a poll of generation %d", g)
			seen := &after
			if g < slices.Min(slices.Collect(maps.Keys(doubted))) {
				seen = &before
			}
			if *seen {
				continue
			}
			*seen = true
			record, x := &o.Answer.Records[0], check.Result{Result: verdict.Result{Shown: []verdict.Shown{{Return: r.Millis * sim.Millisecond}}}}
			require.NotEmpty(t, m.explainHistory(t.Context(), ops, &x))
			written := record.Payload
			record.Payload = "garbage" // ops shares it
			require.Empty(t, m.explainHistory(t.Context(), ops, &x))
			require.Contains(t, x.Reason, "without the replies that floor")
			record.Payload = written
		}
	}
	require.True(t, before && after, "before: %t, after: %t", before, after)
}

// A follower that puts off its reset until its journal has grown applies no op too early, and still takes the end of
// its journal. Only the settings show that its floor is wrong.
func TestFloorsMustAgreeWithoutFaults(t *testing.T) {
	resetsWithNextAppend := changeInputs(func(r *replica.Replica) func(*replica.Input) {
		var held []replica.Intent
		var end op.Number
		return func(in *replica.Input) {
			switch v := r.View(); {
			case in.Intents != nil && v.Leader != v.ID:
				held, end, *in = slices.Clone(in.Intents), v.Last, replica.Input{Now: in.Now}
			case in.Work && held != nil && v.Last > end:
				*in, held = replica.Input{Now: in.Now, Intents: held}, nil
			}
		}
	})
	s := Settings{Seed: 1, Design: "reset-record", Ops: 100, Tune: "agreed-floors=1,purge-weight=3"}
	requirePass(t, s)
	requireCaught(t, s, resetsWithNextAppend, "floors-differ")
}

// A purged message of unknown outcome returns in the next generation, so the checker finds a gap before the floors differ.
func TestCauseExplainsAnEarlierGapThatDependsOnIt(t *testing.T) {
	r, err := Run(t.Context(), Settings{Seed: 3109152, Explore: true})
	require.NoError(t, err)
	require.Contains(t, r.Violated(), "Linearizable")
	require.True(t, r.Expected())
}

// One reset carries out two purges. Only the first is acknowledged, and a new leader that knows of neither serves their messages.
func TestCauseExplainsAGenerationThatEveryReplicaSkips(t *testing.T) {
	r, err := Run(t.Context(), Settings{Seed: 10672780, Explore: true})
	require.NoError(t, err)
	require.Equal(t, "floors-differ", r.Causes["AckedRemovalStays"])
	require.True(t, r.Expected())
}
