// Package baseline tells whether two runs of a script are wrong in the same way.
//
// It compares wrong facts, not replies. A fact is a kind of read at one step of the script, with the message or
// the counter that the read got wrong, or the request at which a node failed. Fixing one of two wrong counters thus
// adds no fact, and an old failure hides no new one in the same reply. Builds plays the
// scripts, and Comparison judges how often each build shows a fact.
//
// A fact is old if each of the first runs on the baseline shows it. If the baseline never makes a faulted call, all its
// crash states for that request take the place of a run. A script that both builds end with the same error reply is
// old, but does not count as a required one.
package baseline

import (
	"errors"
	"reflect"
	"slices"
	"sync"

	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/model/broker"
)

// Facts holds what is wrong in a run that did not pass. It is safe for concurrent use.
type Facts struct {
	*transcript
	// analysed does its work only when it is needed, because it checks the history many times.
	analysed func() *analysis
}

// Of returns the facts of a run.
func Of(p *play.Recording) *Facts {
	t := newTranscript(p)
	return &Facts{t, sync.OnceValue(func() *analysis { return analyse(t) })}
}

// Evidence returns what the run's right replies show, or nil.
func (f *Facts) Evidence() *check.Evidence {
	ops := slices.Clone(f.analysed().corrected)
	for i := range ops {
		if o := &ops[i]; !o.Removes() && !reflect.DeepEqual(o.Answer, f.ops()[i].Answer) {
			erase(o)
		}
	}
	return f.judge(ops).Report.Evidence
}

// IsRepeatedBy reports whether another run has all replies and violations of f. That is a quick way to tell that
// it shows all of f's facts.
func (f *Facts) IsRepeatedBy(p *play.Recording) bool { return f.isPartOf(newTranscript(p)) }

func (f *Facts) isPartOf(other *transcript) bool {
	for _, v := range f.Result.Violations {
		if !slices.ContainsFunc(other.Result.Violations, func(w check.Violation) bool { return f.factOf(v).fact == other.factOf(w).fact }) {
			return false
		}
	}
	exchanges := other.exchanges()
	for e := range f.exchanges() {
		if !exchanges[e] {
			return false
		}
	}
	return true
}

// Observe says which of f's facts another run of the same script shows.
func (f *Facts) Observe(p *play.Recording) Replay {
	other, r := Of(p), Replay{Harms: harmsOf(p)}
	repeats, exchanges := f.isPartOf(other.transcript), other.exchanges()
	for _, w := range f.analysed().facts {
		sight := Unreached
		if repeats || other.analysed().has[w.fact] || w.isUnjudged() && exchanges[w.unjudged] {
			sight = Shown
		} else if other.passes(w.asked) {
			sight = Absent
		} else if p.Result.Semantics != "" || errors.Is(p.Incomplete, errors.ErrUnsupported) { // the broker has answered
			sight = Unable
		}
		r.Facts = append(r.Facts, sight)
	}
	return r
}

// ObserveAny says which of f's facts any of some runs shows. Their scripts have their faults at other calls, so the
// steps and the reads are not compared.
func (f *Facts) ObserveAny(probes []*play.Recording) (r Replay) {
	shown, lacking := map[fact]bool{}, Absent
	anywhere := func(w wrongFact) fact {
		return fact{harm: w.harm, what: w.what, unjudged: exchange{reply: w.unjudged.reply}}
	}
	for _, p := range probes {
		for _, w := range Of(p).analysed().facts {
			shown[anywhere(w)] = true
		}
		r.Harms = append(r.Harms, harmsOf(p)...)
	}
	undecided := func(p *play.Recording) bool { return !ranToItsEnd(p) && len(p.Result.Violations) == 0 }
	if len(probes) == 0 || slices.ContainsFunc(probes, undecided) {
		lacking = Unreached
	}
	for _, w := range f.analysed().facts {
		if r.Facts = append(r.Facts, lacking); shown[anywhere(w)] {
			r.Facts[len(r.Facts)-1] = Shown
		}
	}
	return r
}

// Violations returns a violation for each class among some facts. If the checker has judged none of those facts,
// judged is false, and the violations only say where the builds differ.
func (f *Facts) Violations(facts []int) (violations []check.Violation, judged bool) {
	all := f.analysed().facts
	judged = slices.ContainsFunc(facts, func(i int) bool { return !all[i].isUnjudged() })
	for _, i := range facts {
		v := all[i].violation
		if all[i].isUnjudged() != judged && !slices.Contains(triage.Classes(violations), v.Class) {
			violations = append(violations, v)
		}
	}
	return violations, judged
}

func harmsOf(p *play.Recording) (harms []string) {
	for _, c := range triage.Classes(p.Result.Violations) {
		harms = append(harms, string(c.Harm()))
	}
	if p.NodeFailure() != nil {
		harms = append(harms, string(broker.NodeFailed))
	}
	return harms
}

// ranToItsEnd reports whether a run has had its final reads. It may have left out a step.
func ranToItsEnd(p *play.Recording) bool {
	return p.History != nil && (p.Incomplete == nil || p.SkippedStep())
}

// passes reports whether the run got beyond a request. If that is nil, it must have run to its end.
func (t *transcript) passes(asked *question) bool {
	for _, o := range t.ops() {
		if own := t.byLine[o.Line].question; asked != nil && o.HasAnswer() && (own == *asked || own.step > asked.step) {
			return true
		}
	}
	return ranToItsEnd(t.Recording)
}
