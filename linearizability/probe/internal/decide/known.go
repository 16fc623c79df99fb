package decide

import (
	"context"
	"slices"
	"sync"

	"purgelab/linearizability/probe/internal/decide/baseline"
	"purgelab/linearizability/probe/internal/decide/reduce"
	"purgelab/linearizability/probe/internal/triage"
)

// Match is a violation that known scripts describe.
type Match struct {
	*reduce.Suspect
	As []*triage.Known
}

// cause is a known script, or a script that has shrunk to one.
type cause struct {
	*triage.Failure
	as []*triage.Known
}

// Precedents holds the failures that are known, and those that have proved new. It is safe for concurrent use.
type Precedents struct {
	known []*triage.Known

	mu     sync.Mutex
	causes []*cause
	proved []*reduce.Precedent
}

// NewPrecedents returns the precedents with which a search begins.
func NewPrecedents(known []*triage.Known) *Precedents {
	p := &Precedents{known: known}
	for _, k := range known {
		if k.Disk != triage.FUSEOnly { // only shrinking tries a real file system
			p.addCauses(&cause{&k.Failure, []*triage.Known{k}})
		}
	}
	return p
}

func (p *Precedents) addCauses(causes ...*cause) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.causes = append(p.causes, causes...)
}

func (p *Precedents) current() (causes []*cause, proved []*reduce.Precedent) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.causes, p.proved
}

func (p *Precedents) addNew(s *reduce.Suspect, anyRead bool) {
	if added := s.AsPrecedent(); p.similarTo(&added.Failure, anyRead) == nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.proved = append(p.proved, added)
	}
}

// similarTo returns a failure that has proved new if f does the same harm, at the same read, and has all that it
// needs. The verdict is then fail anyway, so f gets no examination of its own. Otherwise it returns nil.
func (p *Precedents) similarTo(f *triage.Failure, anyRead bool) *reduce.Precedent {
	_, proved := p.current()
	for _, other := range proved {
		if (anyRead || f.Read() == other.Read()) && f.Resembles(&other.Failure) {
			return other
		}
	}
	return nil
}

// knownAs returns the known scripts that describe a shrunk failure, which may be nil. Shrinking can leave a needless
// step, so a script that contains a known one counts too, if it still fails with only that script's steps.
func (j *Judge) knownAs(ctx context.Context, shrunk *reduce.Shrunk) (as []*triage.Known) {
	if shrunk == nil {
		return nil
	}
	as = triage.Recognize(j.precedents.known, shrunk.Failure)
	if as != nil || shrunk.Reproduced == 0 { // a replay could meet the known bug in place of one that never repeats
		return as
	}
	j.WithControls(ctx, func(controls *reduce.Controls) {
		as = slices.DeleteFunc(slices.Clone(j.precedents.known), func(k *triage.Known) bool {
			return triage.Compare(&k.Failure, shrunk.Failure) != triage.Contains || controls.FailsWithOnly(shrunk.Failure, &k.Failure) != reduce.Yes
		})
	})
	return as
}

// excuse removes the violations that a known cause explains. The script must still fail with only the cause's steps,
// and must run to its end without them. If it then fails, those violations take the place of the known one.
func (j *Judge) excuse(q *inquiry, controls *reduce.Controls) {
	for i := 0; i < len(q.open); i++ {
		s := q.open[i]
		c, hidden := j.causeOf(s, controls)
		if c == nil {
			continue
		}
		q.known, q.open = append(q.known, Match{s.Suspect, c.as}), slices.Delete(q.open, i, i+1)
		if i = -1; hidden != nil && !slices.Contains(q.controls, hidden) {
			q.controls = append(q.controls, hidden)
			j.addSuspects(q, hidden, j.Baseline != "")
		}
	}
}

// causeOf returns nil unless the controls so far show a cause. hidden is the replay that fails without it, or nil.
func (j *Judge) causeOf(s *suspect, controls *reduce.Controls) (_ *cause, hidden *baseline.Compared) {
	causes, _ := j.precedents.current()
	if s.cause != nil {
		causes = []*cause{s.cause}
	} else if j.Workloads || !s.mayBeKnown { // a workload contains nearly any cause, so only shrinking can tell
		return nil, nil
	}
	for _, c := range causes {
		suffices := reduce.Yes
		if relation := triage.Compare(c.Failure, s.Failure); s.cause == nil && relation != triage.Same {
			if relation == triage.Different {
				continue
			} else if suffices = controls.FailsWithOnly(s.Failure, c.Failure); suffices == reduce.No {
				continue
			}
		}
		switch runs, failed := controls.RunsWithout(s.Suspect, c.Failure); min(suffices, runs) {
		case reduce.Yes:
			return c, failed
		case reduce.Pending:
			return nil, nil
		}
	}
	return nil, nil
}
