package contract

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/internal/linearize"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker/problem"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// waivers defines each allowance (a waived guarantee) independently of the models. Each function
// erases from a history the information that is needed only to check that guarantee.
var waivers = map[Option]func(c *Contract, ops []operation.Op){
	shortPolls: each(func(_ *Contract, o *operation.Op) { claimNoEnd(o) }),
	staleReads: each(func(_ *Contract, o *operation.Op) {
		if o.F == operation.ListOffsets || o.F == operation.Poll && !isConsumers(o) {
			drop(o)
		}
	}),
	lagging:    each(dropConsumers),
	redelivery: each(dropConsumers),
	lows: each(func(_ *Contract, o *operation.Op) {
		if o.Removes() && o.Answer.Code == op.OK {
			o.Answer.Position = nil
		}
	}),
	accepted: each(func(_ *Contract, o *operation.Op) {
		if o.F == operation.Purge {
			forgetOutcome(o)
		}
	}),
	// A deletion that was seen and undone is one that the reads of the start cannot vouch for.
	undoneCuts: func(c *Contract, ops []operation.Op) {
		if slices.ContainsFunc(ops, func(o operation.Op) bool { return o.Removes() && o.Outcome == operation.Unknown }) {
			each(forgetStart)(c, ops)
		}
	},
	// An empty poll may have been beyond the end, unless an earlier append had reached its offset.
	awaitsOffsets: func(_ *Contract, ops []operation.Op) {
		for i := range ops {
			poll := &ops[i]
			reached := func(o operation.Op) bool {
				return o.F == operation.Append && o.Return < poll.Call && o.Answer.Position != nil && o.Answer.Position.Offset >= poll.Ask.At.Offset
			}
			if poll.F == operation.Poll && len(poll.Answer.Records) == 0 && poll.Ask.At != nil && !slices.ContainsFunc(ops, reached) {
				drop(poll)
			}
		}
	},
	retention: each(forgetStart),
	holes: each(func(_ *Contract, o *operation.Op) {
		if o.F != operation.Append {
			drop(o)
		}
		o.Answer.Position = nil
	}),
	prefetch: each(func(_ *Contract, o *operation.Op) {
		if o.F == operation.Poll {
			o.Call = 1
			claimNoEnd(o)
		}
	}),
	returnOrder: func(c *Contract, ops []operation.Op) {
		if slices.ContainsFunc(ops, func(o operation.Op) bool {
			return o.F == operation.Return || o.F == operation.Poll && o.Outcome == operation.Unknown
		}) {
			each(forgetStart)(c, ops)
		}
	},
	// No message of these short histories reaches the limit.
	deliveryLimit: func(*Contract, []operation.Op) {},
	backlog:       each(func(_ *Contract, o *operation.Op) { o.Answer.Count = nil }),
}

func each(erase func(*Contract, *operation.Op)) func(*Contract, []operation.Op) {
	return func(c *Contract, ops []operation.Op) {
		for i := range ops {
			erase(c, &ops[i])
		}
	}
}

func isConsumers(o *operation.Op) bool {
	return o.F == operation.Poll && (o.Ask.Strategy == op.Next || o.Ask.AutoCommit)
}

func drop(o *operation.Op) { o.Outcome, o.Answer = operation.NoEffect, operation.Answer{} }

func forgetOutcome(o *operation.Op) {
	o.Outcome, o.Return, o.Answer = operation.Unknown, operation.Never, operation.Answer{}
}

func dropConsumers(_ *Contract, o *operation.Op) {
	if isConsumers(o) {
		drop(o)
	}
}

// claimNoEnd edits a poll so that it no longer implies that no further messages were available.
func claimNoEnd(o *operation.Op) {
	if o.F == operation.Poll && o.Ask.Strategy != op.Last {
		o.Ask.Max = nil
		if len(o.Answer.Records) == 0 { // an empty poll implies that without max too
			o.Answer.Records = nil
		}
	} else if o.F == operation.Poll {
		forgetOutcome(o)
	}
}

// forgetStart erases the replies that depend on which messages have been removed. It keeps the
// positions of appends and the end of the log.
func forgetStart(_ *Contract, o *operation.Op) {
	o.Answer.Count = nil
	switch {
	case o.F == operation.ListOffsets && o.Ask.Which == op.LatestOffset, o.F == operation.Append:
	case o.F == operation.Purge:
		o.Answer.Position = nil
	case o.F == operation.DeleteRecords:
		forgetOutcome(o)
	default:
		drop(o)
	}
}

// damageAny corrupts a history like damage, or else changes a position in a reply.
func damageAny(ops []operation.Op, r *rand.Rand) {
	o := &ops[r.IntN(len(ops))]
	if at := o.Answer.Position; at == nil || r.IntN(2) == 0 {
		damage(ops, r)
	} else if moved := *at; moved.Offset > 0 {
		moved.Offset += 1 - 2*r.Int64N(2)
		o.Answer.Position = &moved
	}
}

// An allowance (a waived guarantee) hides only violations of that guarantee: a history that passes
// with it also passes without it, once the replies that it concerns are erased.
func TestAllowanceWaivesOnlyItsGuarantee(t *testing.T) {
	suite.Integration(t)
	for _, w := range worlds {
		t.Run(w.name, func(t *testing.T) {
			strict := find(t, w.name)
			check := func(c Contract, ops []operation.Op) verdict.Verdict {
				rules, err := c.rules(&History{})
				require.NoError(t, err)
				return linearize.Partition(t.Context(), problem.New(rules, ops), nil, linearize.Options{Checker: linearize.Fast}).Verdict
			}
			excused, stillFails := 0, map[Option]int{}
			for seed := range 40 * seedCount() {
				r := rand.New(rand.NewPCG(seed, 5))
				ops := w.record(r, 1+r.IntN(3), 6+r.IntN(8), 0.15*float64(r.IntN(2)))
				for range 2 {
					damageAny(ops, r)
				}
				if check(strict, ops) != verdict.Fail {
					continue
				}
				for _, o := range strict.Options {
					if check(find(t, w.name, o.Name), ops) != verdict.Pass {
						stillFails[o]++
						continue
					}
					rest := slices.Clone(ops)
					waivers[o](&strict, rest)
					require.Equal(t, verdict.Pass, check(strict, rest), "seed %d, %s%s", seed, o.Name, listing(ops))
					excused++
				}
			}
			require.Positive(t, excused)
			require.Len(t, stillFails, len(strict.Options))
		})
	}
}
