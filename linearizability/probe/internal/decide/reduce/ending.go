package reduce

import (
	"context"
	"slices"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/probe/internal/decide/baseline"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
	"purgelab/model/operation"
)

// endWithRead returns a failing script with the read that fails as its last step. It returns s if no reply shows
// the violation, or if that read is right when a step sends it.
func (k *shrinking) endWithRead(ctx context.Context, s *script.Script) *script.Script {
	class := k.class
	if s.Case() != "" || baseline.OfEnding(class) {
		return s
	}
	p := k.replay(ctx, s, quick)
	if p == nil || failingLine(p, class) == 0 {
		return s
	}
	endings := s.EndingWith(p.History.Foreign, p.Played, failingLine(p, class))
	if same := slices.IndexFunc(endings, func(ended *script.Script) bool { return ended.Key() == s.Key() }); same >= 0 {
		endings = endings[:same]
	}
	for some := range slices.Chunk(endings, k.Capacity().Replays) {
		fails := make([]bool, len(some))
		play.SideBySide(len(some), len(some), func(i int) {
			p := k.replay(ctx, some[i], quick)
			fails[i] = p != nil && failsAtLastStep(ctx, p, class)
		})
		if i := slices.Index(fails, true); i >= 0 {
			return some[i]
		}
	}
	return s
}

// failingLine returns the history's line of the reply that shows a class of violation, or 0.
func failingLine(p *play.Recording, class broker.Class) int {
	for _, v := range triage.Harms(p.Result.Violations) {
		if n := len(v.Shown); n > 0 && v.Class.Includes(class) {
			return v.Shown[n-1].Line
		}
	}
	return 0
}

// failsAtLastStep reports whether the reply to the last step of a replay shows a class of violation. The checker
// cites only one of several wrong replies. If that is an earlier one, the step must have got the same. If it is a
// later one, the history must fail without the probe's final reads, which says nothing if the baseline fails too.
func failsAtLastStep(ctx context.Context, p *play.Recording, class broker.Class) bool {
	line, last := failingLine(p, class), len(p.Script.Steps)-1
	if line == 0 || len(p.Played[last].Lines) == 0 {
		return false
	}
	describe := func(line int) string {
		i := slices.IndexFunc(p.History.Foreign, func(o operation.Op) bool { return o.Line == line })
		if i < 0 {
			return ""
		}
		return p.History.Foreign[i].DescribeRequest() + p.History.Foreign[i].DescribeAnswer()
	}
	if script.StepOf(p.Played, line) <= last || p.Old != nil && p.Old.Result.Verdict != verdict.Pass {
		return slices.Contains(p.Played[last].Lines, line) || describe(line) == describe(p.Played[last].Lines[0])
	}
	h := *p.History
	h.Availability = foreign.Availability{}
	h.Foreign = slices.DeleteFunc(slices.Clone(h.Foreign), func(o operation.Op) bool { return o.Line >= p.Played[last+1].Lines[0] })
	o := runner.Check(ctx, runner.Observations{Contract: &p.Topic.Contract, History: &h})
	return triage.Shows(triage.Classes(o.Violations), class)
}
