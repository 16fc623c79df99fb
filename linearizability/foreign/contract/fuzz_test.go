package contract

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/foreign"
	"purgelab/linearizability/internal/linearize"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker/problem"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// mutate changes one operation in any way that a faulty broker or a careless recorder might.
func mutate(ops []operation.Op, r *rand.Rand) []operation.Op {
	n := r.IntN(len(ops))
	o, other := &ops[n], ops[r.IntN(len(ops))]
	ask, a := &o.Ask, &o.Answer
	switch r.IntN(16) {
	case 0:
		return slices.Delete(ops, n, n+min(1, len(ops)-1))
	case 1: // a batch
		if o.F == operation.Append {
			ask.Payloads = append(slices.Clip(ask.Payloads), op.Payload(fmt.Sprint("x", r.IntN(99))), op.Payload(fmt.Sprint("y", r.IntN(99))))
		}
	case 2:
		a.Position = other.Answer.Position
	case 3:
		if ask.At != nil && other.Answer.Position != nil {
			ask.At = other.Answer.Position
		}
	case 4:
		if o.F == operation.Poll {
			a.Records = slices.Concat(other.Answer.Records, a.Records[:r.IntN(len(a.Records)+1)])
		}
	case 5:
		a.Records = slices.Clone(a.Records)
		for k := range a.Records {
			a.Records[k].At = []*operation.Position{nil, other.Answer.Position}[r.IntN(2)]
		}
	case 6:
		o.Outcome, o.Return, *a = operation.Unknown, operation.Never, operation.Answer{}
	case 7:
		if o.Outcome == operation.Answered {
			o.Outcome, *a = operation.NoEffect, operation.Answer{}
		}
	case 8:
		a.Code = []op.Code{op.OK, op.NotFound, op.OffsetOutOfRange, op.InvalidOffset, op.Gone, op.Mismatch, op.BadRequest}[r.IntN(7)]
	case 9:
		if o.F == operation.Purge && o.Outcome == operation.Answered && a.Code == op.OK {
			o.Outcome = operation.Accepted
		}
	case 10:
		if o.F == operation.Poll {
			ask.Max = []*uint32{nil, number(0), number(100)}[r.IntN(3)]
		}
	case 11:
		if len(ask.Payloads) > 0 && len(other.Ask.Payloads) > 0 {
			ask.Payloads = other.Ask.Payloads
		}
	case 12:
		o.Call = max(1, o.Call-r.Int64N(30))
	case 13:
		if a.Count != nil {
			a.Count = number(r.IntN(20))
		}
	default:
		damage(ops, r)
	}
	return ops
}

// fuzzed returns a mutated history of w as the reader parses it, with some events of the test. It
// returns nil if the reader refuses the history.
func fuzzed(t *testing.T, w kept, r *rand.Rand) (*History, string) {
	ops := w.record(r, 1+r.IntN(4), 5+r.IntN(30), 0.2*r.Float64())
	if w.name == "restart" && r.IntN(2) == 0 {
		ops = liveIntents(r)
	}
	for range r.IntN(8) {
		ops = mutate(ops, r)
	}
	var text bytes.Buffer
	require.NoError(t, foreign.Write(&text, ops))
	for range r.IntN(4) {
		event := []string{"settled", "settled", "fence", "kill", "fault-free"}[r.IntN(5)]
		fmt.Fprintf(&text, `{"process":"nemesis","type":"info","f":%q,"time":%d}`+"\n", event, r.IntN(2*len(ops)))
	}
	file := text.String()
	h, _ := LoadStream("fuzzed", &text)
	return h, file
}

// No history makes a checker or the explainer panic, or the checkers disagree, under any contract. The
// operations that support an explanation fail by themselves.
func TestCheckersAgreeOnMutatedHistories(t *testing.T) {
	suite.Integration(t)
	for _, w := range slices.Concat(worlds, lifecycleWorlds) {
		t.Run(w.name+w.limits.String(), func(t *testing.T) {
			t.Parallel()
			count, runs := map[verdict.Verdict]uint64{}, 6*seedCount()
			for seed := range runs {
				r := rand.New(rand.NewPCG(seed, 8))
				h, file := fuzzed(t, w, r)
				c := w.with(withSomeAllowances(t, w.name, r))
				if r.IntN(4) == 0 {
					c = withSomeAllowances(t, Names()[r.IntN(len(Contracts))], r)
				}
				if h == nil {
					continue
				}
				where := fmt.Sprintf("seed %d, %s\n%s", seed, c.Describe(), file)
				var report *Report
				var err error
				require.NotPanics(t, func() { report, err = c.Judge(t.Context(), h, Options{}) }, where)
				if err != nil { // the contract does not define a request
					continue
				}
				count[report.Total.Verdict]++
				require.NotContains(t, report.Total.Reason, "internal error", where)
				requireConfirmed(t, &c, h, report, where)
			}
			require.Greater(t, min(count[verdict.Pass], count[verdict.Fail]), runs/20)
		})
	}
}

// requireConfirmed compares a report with exhaustive searches of a short history and of its excerpts.
func requireConfirmed(t *testing.T, c *Contract, h *History, report *Report, where string) {
	rules, ops, err := c.prepare(h)
	require.NoError(t, err)
	if p := problem.New(rules, ops); len(p.Steps) < 20 && report.Partitions[0].Checker == linearize.Both {
		require.Equal(t, passIf(exhaustive(&p.Problem)), report.Partitions[0].Verdict, where)
	}
	for _, v := range violationsOf(report) {
		require.NotEmpty(t, v.Promise, where)
		require.NotRegexp(t, `%!|<nil>|\d{12}`, v.Reason, where)
		if v.Support == nil {
			continue
		}
		var cited []operation.Op
		for _, i := range v.Support {
			cited = append(cited, ops[i])
		}
		p := problem.New(v.Excerpt.Weaken(rules, cited))
		require.True(t, len(p.Violations) > 0 || !exhaustive(&p.Problem), "%s\n%s", v.Reason, where)
	}
}
