// Package reduce finds out which steps a violation needs, by replaying smaller scripts. With a baseline, only the
// violations that the baseline lacks count. It writes no file and gives no outcome.
//
// Package explain uses it for its reports. Package decide uses it too, because a known script describes a
// failure by the steps that it needs.
package reduce

import (
	"maps"
	"math"
	"slices"
	"sync"

	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/decide/baseline"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/model/operation"
)

// Reducer replays scripts on one pair of builds. Its methods are safe for concurrent use.
type Reducer struct {
	*baseline.Builds
	// Workloads is set unless the failures are those of the short scripts of a plan.
	Workloads bool

	mu       sync.Mutex
	controls map[string]*control // by script
	// trimmed holds the scripts that have been trimmed and reproduced.
	trimmed []*triage.Failure
}

// New returns a reducer for the builds that some options name.
func New(player play.Player, c *config.Config, out *play.Output) *Reducer {
	return &Reducer{Builds: &baseline.Builds{Player: player, Config: c, Output: out}, controls: map[string]*control{}}
}

// Suspect is one violation of a run. It never changes.
type Suspect struct {
	// Failure has the script up to the violation.
	*triage.Failure
	Violation check.Violation
	Run       *play.Recording
	// Shrunk is nil unless the comparison with the known scripts has needed it.
	Shrunk *Shrunk
	// Precedent is nil unless the violation counts as new only because it resembles one that has proved new.
	Precedent *Precedent
	// cited holds the history's lines that are evidence of a workload's violation.
	cited []int
}

// Precedent is a failure that has proved new.
type Precedent struct {
	triage.Failure
	// Comparison is that of result.Baseline. It is empty if the baseline has simply passed the script.
	Comparison string
}

// Note returns the clause that the reason of a similar failure ends with, or "".
func (p *Precedent) Note() string {
	if p.Comparison == "" {
		return ""
	}
	return "; for a similar script, " + p.Comparison
}

// AsPrecedent returns the precedent that a suspect sets once it has proved new.
func (s *Suspect) AsPrecedent() *Precedent {
	p := &Precedent{Failure: *s.Failure}
	if s.Shrunk != nil {
		p.Script = s.Shrunk.Script
	}
	if old := s.Run.Result.Baseline; old != nil {
		p.Comparison = old.Comparison
	}
	return p
}

// WithPrecedent returns a copy of a suspect that counts as new because it resembles p.
func (s Suspect) WithPrecedent(p *Precedent) *Suspect {
	s.Precedent = p
	s.Violation.Reason += p.Note()
	return &s
}

// Suspects returns a suspect for each harm that a run shows, the worst first, so that a known one hides no other.
func Suspects(r *play.Recording) (all []*Suspect) {
	harms := triage.Harms(r.Result.Violations)
	for _, v := range harms {
		if triage.FollowsFrom(v.Class, harms[0].Class) {
			continue // a replay without the cause shows whether it has another
		}
		s, steps := &Suspect{Violation: v, Run: r}, &script.Script{Target: r.Target, Nodes: r.Nodes}
		if r.InSearch {
			steps = r.Script.Until(r.Played, v)
		} else if s.HasScript() {
			steps, s.cited = Transcript(r, v)
		}
		s.Failure = FailureOf(r, steps, v)
		all = append(all, s)
	}
	return all
}

// HasScript reports whether a script can show the violation. That of a workload does not measure the disk.
func (s *Suspect) HasScript() bool {
	return s.Run.InSearch || s.Run.History != nil && s.Violation.Class != runner.SpaceNotFreed
}

// CanShrink reports whether Shrink takes a suspect.
func (r *Reducer) CanShrink(s *Suspect) bool {
	return s.HasScript() && (!r.Workloads || r.ShrinkTimeout > 0)
}

// Transcript converts a probe's history up to violation v into a script. It also returns the numbers of
// the history lines that v cites.
func Transcript(p *play.Recording, v check.Violation) (_ *script.Script, cited []int) {
	if p.Script != nil && (p.Script.NamesFault() || p.Script.Others != nil) { // a history shows neither
		return p.Script, nil
	}
	ops, end := p.History.Foreign, int64(math.MaxInt64)
	if len(v.Shown) > 0 {
		end = 0
		for _, s := range v.Shown {
			cited, end = append(cited, s.Line), max(end, s.Call, s.Return)
		}
		decisive := ops[slices.IndexFunc(ops, func(o operation.Op) bool { return o.Line == cited[len(cited)-1] })]
		ops = script.SincePreviousTopic(ops, decisive.Call)
		for i := range ops {
			if o := &ops[i]; o.Outcome == operation.NoEffect && slices.Contains(cited, o.Line) {
				o.Outcome = operation.Unknown // keeps its step, because the violation is that it fails
			}
		}
	}
	faults := slices.DeleteFunc(slices.Clone(p.Result.Faults), func(f fault.Event) bool { return f.From < ops[0].Call })
	s := &script.Script{
		Target: p.Target, Nodes: p.Nodes, Settings: maps.Clone(p.Settings), Without: p.Result.Without, Attempts: 1,
		Steps: script.Transcribe(ops, faults, end),
	}
	if !p.Script.SyncsCreation() && fault.Needing(s.Faults(), fault.Disk) != nil && len(s.Steps) < script.MaxSteps {
		s.Steps = slices.Insert(s.Steps, 0, script.Step{Verb: script.NoWriteBack})
	}
	return s, cited
}

// FailureOf describes violations of a script that ran with the broker and the disk of probe p.
func FailureOf(p *play.Recording, s *script.Script, violations ...check.Violation) *triage.Failure {
	f := &triage.Failure{Script: s.WithoutOwnSteps(), Classes: triage.Classes(violations), Version: p.Result.Version, KnownSettings: p.Adapter.Settings}
	for _, v := range slices.Concat([]check.Violation{triage.Worst(violations)}, triage.Harms(violations), violations) {
		if read := p.ReadOf(v); !slices.Contains(f.Reads, read) {
			f.Reads = append(f.Reads, read)
		}
	}
	f.Disk = diskOf(p, s)
	return f
}
