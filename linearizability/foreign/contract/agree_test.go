package contract

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/seeds"
	"purgelab/internal/suite"
	"purgelab/linearizability/check"
	"purgelab/linearizability/history"
	"purgelab/linearizability/internal/linearize"
	"purgelab/linearizability/verdict"
	"purgelab/model"
	"purgelab/model/broker/problem"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// exhaustive decides a problem by brute force: it tries every step at every point, and ignores all
// the hints (keys, clocks, classes and flags) that let the real search prune.
func exhaustive(p *search.Problem) bool {
	type node struct {
		done  string
		state uint64
	}
	seen := map[node]bool{}
	var visit func(s search.State, done []byte) bool
	visit = func(s search.State, done []byte) bool {
		deadline, complete := int64(search.Forever), true
		for i := range p.Steps {
			if done[i] == 0 && !p.Steps[i].Is(search.Optional) {
				deadline, complete = min(deadline, p.Steps[i].Return), false
			}
		}
		n := node{string(done), s.Hash(search.All)}
		if complete || seen[n] {
			return complete
		}
		seen[n] = true
		for i, x := range p.Steps {
			if done[i] == 1 || x.Call > deadline || x.After > 0 && done[x.After-1] == 0 {
				continue
			}
			after := slices.Clone(done)
			if !x.Is(search.Repeatable) {
				after[i] = 1
			}
			if slices.ContainsFunc(p.Model.Apply(s, int32(i), nil), func(next search.State) bool { return visit(next, after) }) {
				return true
			}
		}
		return false
	}
	return slices.ContainsFunc(p.Model.Initial(), func(s search.State) bool { return visit(s, make([]byte, len(p.Steps))) })
}

// damage corrupts a history: it changes one reply, or swaps the times of two operations.
func damage(ops []operation.Op, r *rand.Rand) {
	o, other := &ops[r.IntN(len(ops))], &ops[r.IntN(len(ops))]
	if o.Outcome != operation.Answered {
		return
	}
	a := &o.Answer
	switch k := r.IntN(5); {
	case k == 0 && len(a.Records) > 0:
		a.Records = a.Records[:len(a.Records)-1]
	case k == 1 && len(a.Records) > 0:
		a.Records = a.Records[1:]
	case k == 2 && len(a.Records) > 1:
		a.Records = []operation.Record{a.Records[1], a.Records[0]}
	case a.Count != nil:
		a.Count = number(max(int(*a.Count)+1-2*r.IntN(2), 0))
	case k == 3 && o.F == operation.Poll:
		a.Records = []operation.Record{}
	case other.Outcome == operation.Answered:
		o.Call, o.Return, other.Call, other.Return = other.Call, other.Return, o.Call, o.Return
	}
}

// kept pairs a contract with a simulated broker that satisfies it.
type kept struct {
	name        string
	make        func() world
	noPositions bool
	limits      history.Limits
}

// with returns contract c with the simulated broker's exact retention limits. They replace the
// allowance "retention", which would excuse any removal of old messages.
func (w kept) with(c Contract) Contract {
	if c.Limits = w.limits; w.limits != (history.Limits{}) {
		delete(c.allowed, retention.Name)
	}
	return c
}

var worlds = []kept{
	{name: "nats", make: func() world { return newStreamWorld(false) }},
	{name: "pulsar", make: func() world { return newStreamWorld(true) }},
	{name: "rabbitmq", make: newQueueWorld},
	{name: "redis", make: newRedisWorld},
	{name: "restart", make: logWorldOf(model.Restart, false)},
	{name: "continue", make: logWorldOf(model.Continue, false)},
	{name: "iggy", make: logWorldOf(model.Restart, false)},
	{name: "kafka", make: logWorldOf(model.Continue, true)},
	{name: "restart", make: logWorldOf(model.Restart, false), noPositions: true},
	{name: "continue", make: newExact, noPositions: true},
}

func (w kept) record(r *rand.Rand, clients, count int, unknown float64) []operation.Op {
	ops := live(w.make(), r, clients, count, unknown)
	if w.noPositions {
		return withoutPositions(ops)
	}
	return withTransactions(ops)
}

// withSomeAllowances returns the named contract with a random subset of its optional guarantees waived.
func withSomeAllowances(t *testing.T, name string, r *rand.Rand) Contract {
	var names []string
	for _, o := range find(t, name).Options {
		if r.IntN(4) == 0 {
			names = append(names, o.Name)
		}
	}
	return find(t, name, names...)
}

// find returns a contract with exactly the given allowances, under which a commit is the last offset read, a delay
// has no bound and only a limit compacts. questions_test.go tests the defaults.
func find(t *testing.T, name string, allow ...string) Contract {
	c, err := Find(name)
	require.NoError(t, err)
	c, err = c.Weaken(allow)
	require.NoError(t, err)
	c.needs, c.LastReadCommits, c.delay, c.Uncompacted = nil, true, anyDelay, true
	return c
}

// listing prints a history in the message of a failed assertion.
type listing []operation.Op

func (l listing) String() string {
	var b strings.Builder
	for i, o := range l {
		fmt.Fprintf(&b, "\n%d: %d..%d %s → %s", o.Line, o.Call, min(o.Return, 9999), l[i].DescribeRequest(), l[i].DescribeAnswer())
	}
	return b.String()
}

func seedCount() uint64 { return seeds.OrFewer(seeds.Count(), 4) }

// Histories of a correct simulated broker pass, whichever guarantees are waived.
func TestRightHistoriesPass(t *testing.T) {
	for _, w := range slices.Concat(worlds, lifecycleWorlds, cleanerWorlds) {
		t.Run(w.name+w.limits.String(), func(t *testing.T) {
			for seed := range 6 * seedCount() {
				r := rand.New(rand.NewPCG(seed, 1))
				ops := w.record(r, 3, 40, 0.1)
				for _, c := range []Contract{find(t, w.name), withSomeAllowances(t, w.name, r), weakest(t, find(t, w.name))} {
					c = w.with(c)
					rep, err := c.Judge(t.Context(), &History{Foreign: ops}, Options{})
					require.NoError(t, err)
					if w.noPositions && rep.Total.Verdict == verdict.Undecided && strings.HasSuffix(rep.Total.Reason, "needs the field position") {
						continue // a broken broker could have given the same replies
					}
					if rep.Total.Verdict == verdict.Undecided && strings.Contains(rep.Total.Reason, "a transaction that may not have closed") {
						continue // the history ends before a marker
					}
					require.Equal(t, verdict.Pass, rep.Total.Verdict, "seed %d, %v: %s %v%s", seed, c.allowed, rep.Total.Reason, rep.Total.Shown, listing(ops))
				}
			}
		})
	}
}

// The fast search, porcupine and a search without reductions agree under every contract.
func TestCheckersAgree(t *testing.T) {
	suite.Integration(t)
	for _, w := range slices.Concat(worlds, lifecycleWorlds, cleanerWorlds) {
		t.Run(w.name+w.limits.String(), func(t *testing.T) {
			count, runs := map[bool]uint64{}, 60*seedCount()
			for seed := range runs {
				r := rand.New(rand.NewPCG(seed, 2))
				ops := w.record(r, 2+r.IntN(3), 6+r.IntN(14), 0.3*r.Float64())
				for range r.IntN(4) {
					damage(ops, r)
				}
				c := w.with(withSomeAllowances(t, w.name, r))
				rules, err := c.rules(&History{})
				require.NoError(t, err)
				p := problem.New(rules, ops)
				if len(p.Violations) > 0 {
					continue
				}
				want := exhaustive(&p.Problem)
				count[want]++
				for _, checker := range []string{"fast", "porcupine"} {
					got := linearize.Partition(t.Context(), p, c.allowances(), linearize.Options{Checker: checker})
					require.Equal(t, passIf(want), got.Verdict, "%s, seed %d, %v: %s%s", checker, seed, c.allowed, got.Reason, listing(ops))
					require.Equal(t, want, got.Violations == nil)
				}
			}
			require.Greater(t, min(count[true], count[false]), runs/20)
		})
	}
}

func passIf(ok bool) verdict.Verdict {
	if ok {
		return verdict.Pass
	}
	return verdict.Fail
}

// Under the contracts restart and continue, the general log model and the model of purgelab's
// replicas give the same verdict. The histories have plain offsets, and their error replies omit
// the log's start and end.
func TestLogModelAgreesWithReplicaModel(t *testing.T) {
	for _, name := range []string{"restart", "continue"} {
		c, fails := find(t, name), uint64(0)
		for seed := range 40 * seedCount() {
			r := rand.New(rand.NewPCG(seed, 4))
			ops := live(logWorldOf(c.Semantics().Numbering, false)(), r, 3, 16, 0.15)
			damage(ops, r)
			empty := operation.Op{F: operation.ListOffsets, Outcome: operation.Answered}
			empty.Ask.Which, empty.Answer.Position = op.LatestOffset, operation.At(0)
			h := &History{Foreign: append(ops, empty)}
			got, err := c.Judge(t.Context(), h, Options{})
			require.NoError(t, err)
			want, _, err := check.History(t.Context(), h.Foreign, check.Options{Semantics: c.Semantics()})
			require.NoError(t, err)
			if got.Total.Verdict == verdict.Undecided && strings.Contains(got.Total.Reason, "no append was acknowledged") {
				continue
			}
			require.Equal(t, want.Verdict, got.Total.Verdict, "%s, seed %d: %s; %s%s", name, seed, want.Reason, got.Total.Reason, listing(ops))
			if want.Verdict == verdict.Fail {
				fails++
			}
		}
		require.Greater(t, fails, 4*seedCount())
	}
}

func newExact() world {
	w := newStreamWorld(false)
	w.exact, w.last = true, *operation.At(-1)
	return w
}

// withoutPositions removes the positions and counts from the replies.
func withoutPositions(ops []operation.Op) []operation.Op {
	for i := range ops {
		a := &ops[i].Answer
		a.Position, a.Count = nil, nil
		a.Records = slices.Clone(a.Records)
		for k := range a.Records {
			a.Records[k].At = nil
		}
	}
	return ops
}

// weakest returns the contract with every guarantee waived that it can waive.
func weakest(t *testing.T, c Contract) Contract {
	var names []string
	for _, o := range c.Options {
		names = append(names, o.Name)
	}
	weak, err := c.Weaken(names)
	require.NoError(t, err)
	return weak
}

// Gaps between offsets pass only with --allow holes, and that option hides no other violation.
func TestHoles(t *testing.T) {
	strict, err := Find("continue")
	require.NoError(t, err)
	loose, err := strict.Weaken([]string{holes.Name})
	require.NoError(t, err)
	looser, err := strict.Weaken([]string{holes.Name, lows.Name})
	require.NoError(t, err)
	judge := func(ops []operation.Op, c Contract) verdict.Verdict {
		rep, err := c.Judge(context.Background(), &History{Foreign: ops}, Options{})
		require.NoError(t, err)
		return rep.Total.Verdict
	}
	agreed := 0
	for seed := uint64(1); seed <= 6*seedCount(); seed++ {
		r := rand.New(rand.NewPCG(seed, 3))
		ops := live(newExact(), r, 3, 20, 0)
		require.Equal(t, verdict.Pass, judge(ops, strict), "seed %d", seed)
		damage(ops, r)
		want := judge(ops, strict)
		spread := slices.Clone(ops)
		for i := range spread {
			o := &spread[i]
			far := func(p *operation.Position) *operation.Position {
				if p == nil {
					return nil
				}
				return operation.At(3*p.Offset + 2)
			}
			if o.Ask.At != nil && o.Ask.At.Offset >= 0 {
				o.Ask.At = far(o.Ask.At)
			}
			if o.Answer.Start != nil {
				low, high := 3**o.Answer.Start+2, 3**o.Answer.End+2
				o.Answer.Start, o.Answer.End = &low, &high
			}
			o.Answer.Position = far(o.Answer.Position)
			o.Answer.Records = slices.Clone(o.Answer.Records)
			for k := range o.Answer.Records {
				o.Answer.Records[k].At = far(o.Answer.Records[k].At)
			}
		}
		require.Equal(t, want, judge(spread, loose), "seed %d", seed)
		if want == verdict.Pass {
			require.Equal(t, want, judge(spread, looser), "seed %d", seed)
		}
		if want == verdict.Fail {
			agreed++
		}
		require.Equal(t, verdict.Fail, judge(spread, strict), "seed %d", seed)
	}
	require.Positive(t, agreed)
}
