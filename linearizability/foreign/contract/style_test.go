package contract

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/seeds"
	"purgelab/internal/suite"
	"purgelab/linearizability/internal/linearize"
	"purgelab/linearizability/verdict"
	"purgelab/model/operation"
)

// usualAllowances are those that docs/reference/allowances.md says a broker needs in ordinary use.
var usualAllowances = map[string][]string{
	"kafka": {"short-polls", "undone-cuts"}, "nats": {"lagging-consumers", "short-polls"}, "pulsar": {"short-polls"},
	"rabbitmq": {"short-polls"}, "iggy": {"short-polls"}, "restart": {"stale-reads"}, "continue": {"stale-reads", "holes"}, "redis": {"stale-reads"},
}

// stylesPerHistory is the number of styles in which each history is recorded. The first omits nothing.
const stylesPerHistory = 3

// streamsPerContract separates the random numbers of the contracts. Changing it invalidates rareSeeds.
const streamsPerContract = 7

// rareSeeds lists, for a contract and a fault, the seeds of styles that the default seeds do not reach.
var rareSeeds = map[string][]uint64{
	"kafka " + string(correct):  {1338}, // no positions, a used log, and appends that time out
	"nats returns nothing":      {448},  // polls by offset without max
	"continue ignores removals": {1708}, // holes and stale reads, and no positions
}

// However a history is recorded, a correct broker never fails, and a grossly broken one never passes. If the style hides
// the fault, the reason names a field or an event that the history lacks. Each seed gives 86 histories.
func TestVerdictDoesNotDependOnStyle(t *testing.T) {
	suite.Integration(t)
	for n, name := range Names() {
		for k, fault := range grossFaults {
			if !fault.supports(find(t, name)) {
				continue
			}
			t.Run(name+" "+string(fault), func(t *testing.T) {
				t.Parallel()
				chosen := slices.Clone(rareSeeds[name+" "+string(fault)])
				for seed := range seeds.Count() {
					chosen = append(chosen, seed+1)
				}
				for i, seed := range chosen {
					r := rand.New(rand.NewPCG(seed, uint64(n*streamsPerContract+k)))
					var extras *rand.Rand
					if i >= len(rareSeeds[name+" "+string(fault)]) {
						extras = rand.New(rand.NewPCG(^seed, uint64(k)))
					}
					c := find(t, name)
					if r.IntN(2) == 0 {
						c = find(t, name, usualAllowances[name]...)
					}
					requireRightVerdicts(t, c, fault, r, extras, seed == 1, fmt.Sprintf("seed %d, %s", seed, c.Describe()))
				}
			})
		}
	}
}

// refuted reports whether a history is not linearizable. It saves the search for an explanation, which takes most of a check's time.
func refuted(t *testing.T, c Contract, h *History) bool {
	h, err := c.Resolve(t.Context(), h)
	require.NoError(t, err)
	rules, ops, err := c.prepare(h)
	require.NoError(t, err)
	topology := newTopology(h, ops)
	return slices.ContainsFunc(operation.ByPartition(ops), func(part []operation.Op) bool { return linearize.Refutes(t.Context(), topology.prepare(rules, part)) })
}

// requireRightVerdicts checks one history in several styles. With explains, a failure also gets its explanation.
func requireRightVerdicts(t *testing.T, c Contract, fault grossFault, r, extras *rand.Rand, explains bool, where string) {
	history := grossHistory(c, fault, r, extras)
	for n := range stylesPerHistory {
		s := randomStyle(c, r, n == 0)
		text := s.record(c, history)
		h := loadText(t, text)
		if fault != correct && !fault.isPartial() && !explains && refuted(t, c, h) {
			continue
		}
		report := reportOf(t, c, h)
		total := report.Total
		for _, note := range report.NotJudged {
			if note.Promise == "availability" {
				total.Reason += "; " + note.Why
			}
		}
		var right bool
		switch {
		case fault == correct:
			right = total.Verdict == verdict.Pass || total.Verdict == verdict.Undecided && (s.lacksOneOf(total.Reason) || namesSkipped(total.Reason, history))
		case fault.isPartial(): // its replies are right
			right = total.Property == AvailabilityProperty || total.Verdict == verdict.Undecided && (s.lacksOneOf(total.Reason) || namesSkipped(total.Reason, history))
		case total.Verdict != verdict.Undecided:
			right = total.Verdict == verdict.Fail
		case fault == onlyErrors: // a broker that serves nothing may be down
			right = s.lacksOneOf(total.Reason) || strings.Contains(strings.ToLower(total.Reason), "unknown_server_error")
		default:
			right = s.lacksOneOf(total.Reason)
		}
		require.True(t, right, "%s, %+v: %s\n%s", where, s, total, text)
	}
}

// namesSkipped reports whether a reason names a message that the client did not read again after an empty poll during a crash.
func namesSkipped(reason string, history []exchange) bool {
	_, rest, named := strings.Cut(reason, "a poll missed the acknowledged message ")
	payload, _, _ := strings.Cut(rest, ",")
	crashed, skipped := false, false
	for _, x := range history {
		switch {
		case x.process == "nemesis":
			crashed = x.f == "kill"
		case slices.ContainsFunc(x.records, func(m stored) bool { return m.payload == payload }):
			skipped = false
		case crashed && x.records != nil:
			skipped = true
		}
	}
	return named && skipped
}

// lacksOneOf reports whether a reason names a field or an event that the style omits.
func (s style) lacksOneOf(reason string) bool {
	_, remedy, _ := strings.Cut(reason, "; ")
	return slices.ContainsFunc(s.omits, func(part string) bool {
		name, _, _ := strings.Cut(part, " ")
		return strings.Contains(remedy, name) || name == "kill" && strings.Contains(remedy, "settled") // see record
	})
}
