package contract

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"purgelab/linearizability/check"
	"purgelab/linearizability/internal/linearize"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker/problem"
	"purgelab/model/operation"
)

// acceptorTimeout limits each check of a partition under another contract, which only adds a hint
// to a failure.
const acceptorTimeout = 2 * time.Second

// Acceptors lists the other contracts under which the history passes with no guarantee waived.
func (c *Contract) Acceptors(ctx context.Context, h *History) []string {
	var names []string
	own, _, _ := c.prepare(h)
	for _, other := range Contracts {
		// Only the strict contract checks the protocol that a history records.
		if other.Name != c.Name && (!own.Protocol || other.strict) && other.passes(ctx, h, nil) {
			names = append(names, other.Name)
		}
	}
	return names
}

// AcceptingAllowances lists the allowances of which any one makes a failing history pass. The report
// is that of Judge for h. Wrong counters alone are no reason for an allowance, because no message has
// then been lost, delayed or delivered twice.
func (c *Contract) AcceptingAllowances(ctx context.Context, h *History, report *Report) []string {
	affectsMessages := func(r check.Result) bool {
		return slices.ContainsFunc(r.Violations, func(v check.Violation) bool { return !v.Class.OfCounter() })
	}
	if report.Total.Verdict != verdict.Fail || !slices.ContainsFunc(report.Partitions, affectsMessages) {
		return nil
	}
	var accepting []string
	for _, o := range c.Options {
		weaker := *c
		weaker.allowed = map[string]bool{o.Name: true}
		maps.Copy(weaker.allowed, c.allowed)
		if !c.allows(o) && weaker.passes(ctx, h, report.Resolved().Partitions) {
			accepting = append(accepting, o.Name)
		}
	}
	return accepting
}

// WithNextOffsetCommits returns the verdict that a history gets if its bookmarks hold the next offset to read, and reports
// whether the report is undecided because the other convention gives another. The report is that of Judge for the history.
func (c *Contract) WithNextOffsetCommits(_ context.Context, _ *History, report *Report) (other verdict.Verdict, differs bool) {
	if report.Resolved().withNextOffset == nil {
		return other, false
	}
	return *report.Resolved().withNextOffset, true
}

// AllowanceHint words the result of AcceptingAllowances for a user.
func AllowanceHint(names []string) string {
	return "the history passes if " + strings.Join(names, " or ") + " is allowed; allow that only if the broker documents it"
}

// passes reports whether the history passes. The results, if any, are those of its partitions under a
// stricter contract. Their excerpts are tried first, because they refute most contracts at once.
func (c *Contract) passes(ctx context.Context, h *History, stricter []check.Result) bool {
	brief, cancel := context.WithTimeout(ctx, acceptorTimeout)
	defer cancel()
	h, err := c.resolve(brief, h, true)
	if err != nil {
		return false
	}
	if h.lives != nil {
		stricter = nil // the other contract may have assigned the replies to other lives
	}
	rules, ops, err := c.prepare(h)
	if err != nil {
		return false
	}
	parts := operation.ByPartition(ops)
	for n, r := range stricter {
		for _, v := range r.Violations {
			var cited []operation.Op
			for _, i := range v.Support {
				cited = append(cited, parts[n][i])
			}
			if cited != nil && linearize.Refutes(ctx, problem.New(v.Excerpt.Weaken(rules.With(true, allowancesOf(&cited[0])...), cited))) {
				return false
			}
		}
	}
	topology := newTopology(h, ops)
	return !slices.ContainsFunc(parts, func(part []operation.Op) bool {
		p := topology.prepare(rules, part)
		r := check.Result{Result: verdict.Result{Verdict: verdict.Pass}, Partition: part[0].Partition}
		h.addLifecycle(&r)
		topology.addOutage(&r, p, part)
		if r.Verdict != verdict.Pass {
			return true
		}
		ctx, cancel := context.WithTimeout(ctx, acceptorTimeout)
		defer cancel()
		return !linearize.Accepts(ctx, p, c.allowancesFor(part)...)
	})
}
