package crashstate

import (
	"slices"

	"purgelab/impl/vfs/powerfs"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/script"
)

// Alternatives adapts script s to another build, which never makes the call or the change that a fault of s names. It
// traces the same request on that build, and returns a copy of s for each crash state or failed call in that trace. The
// function trace must play a script on that build up to the end of its trace. The result is nil if that fails.
func Alternatives(s *script.Script, trace func(*script.Script) *runner.Recording) (scripts []*script.Script) {
	with := func(parts ...[]script.Step) *script.Script {
		c := *s
		c.Steps = slices.Concat(parts...)
		return &c
	}
	for i := range slices.Backward(s.Steps) { // the trace of a recovery fails if the build lacks an earlier fault's call
		if s.Steps[i].Holds() {
			return otherHolds(s, i, trace)
		}
		at, f, rest := siteOf(s, i)
		if at == nil {
			continue
		}
		r := newRecording(at, &Run{Recording: trace(with(at.traceSteps()))})
		if r == nil {
			continue
		}
		if at.late = r.late; !f.FailsCall {
			for _, state := range r.states(f, s.Nodes > 1, false) {
				scripts = append(scripts, with(state.steps(at, f), rest))
			}
			return scripts
		}
		for n, call := range r.calls {
			for _, failure := range r.Calls[n].Failures() {
				scripts = append(scripts, with(at.withFault(f, fault.Target{Selector: call, Failure: failure}), rest))
			}
		}
		return append(scripts, with(at.completed(), rest))
	}
	return nil
}

// otherHolds is Alternatives for step i, which holds a call. It returns a copy of s for each call that the request makes
// on the other build, and one that holds no call.
func otherHolds(s *script.Script, i int, trace func(*script.Script) *runner.Recording) (scripts []*script.Script) {
	holding := func(call powerfs.Selector, steps int) *script.Script {
		c := *s
		c.Steps = slices.Clone(s.Steps[:steps])
		c.Steps[i].Target.Selector, c.Steps[i].Target.After = call, call.Kind != "" && s.Steps[i].Target.After
		return &c
	}
	r := trace(holding(powerfs.Selector{}, i+2))
	if r.Incomplete != nil || len(r.Events) == 0 {
		return nil
	}
	for _, call := range append(script.Selectors(r.Events[len(r.Events)-1].DiskCalls(), r.Topic.Name), powerfs.Selector{}) {
		scripts = append(scripts, holding(call, len(s.Steps)))
	}
	return scripts
}

// siteOf returns the site of step i, its fault and the steps that follow, without further faults at calls. The site
// is nil unless the step names a call or a change.
func siteOf(s *script.Script, i int) (at *site, f *fault.Fault, rest []script.Step) {
	step := s.Steps[i]
	at = &site{role: step.Role, before: s.Steps[:i], recovery: step.Target.Recovery, window: step.Target.Window, harmsDisk: fault.HarmsDisk(s.Faults())}
	at.store = slices.Contains(powerfs.StoreKinds, step.Target.Kind)
	switch f, rest = step.Fault(), s.Steps[i+1:]; {
	case step.AtCall() && !f.Traces:
		if !at.recovery {
			at.request, rest = rest[0], rest[1:]
		}
	case step.Target.State.NamesChange():
		last := i - 1
		for last >= 0 && !s.Steps[last].IsRequest() && s.Steps[last].Verb != script.Heal {
			last--
		}
		if last < 0 {
			return nil, nil, nil
		}
		f, at.before, at.request, at.recovery = fault.PowerCall, s.Steps[:last], s.Steps[last], s.Steps[last].Verb == script.Heal
	default:
		return nil, nil, nil
	}
	return at, f, slices.DeleteFunc(slices.Clone(rest), func(later script.Step) bool { return later.AtCall() })
}
