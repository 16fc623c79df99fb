package triage

import (
	"cmp"
	"maps"
	"slices"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/script"
)

// Reduced returns the scripts that have f's messages, but only the cause's other steps, settings and nodes.
// The cause accounts for the failure only if one of them fails too. f must contain the cause.
//
// A busy broker may have given f a delay for which the cause needs a pause, so further scripts have those pauses.
func (f *Failure) Reduced(cause *Failure) []*script.Script {
	scripts := f.withOnly(cause)
	if paused := f.withPausesOf(cause); len(paused.Steps) > len(f.Steps) {
		scripts = append(scripts, paused.withOnly(cause)...)
	}
	return scripts
}

// withPausesOf returns a copy of f that waits before each request before which the cause does.
func (f *Failure) withPausesOf(cause *Failure) *Failure {
	paused, wanted := *f, cause.essentialSteps()
	paused.Script = new(*f.Script)
	for n, i := range slices.Backward(f.match(cause, false)) {
		if i == 0 || wanted[n] == 0 || f.Steps[i].Races || !f.Steps[i].IsRequest() || !f.Steps[i-1].IsRequest() {
			continue
		}
		if before := cause.Steps[wanted[n]-1]; before.Verb == script.Wait {
			paused.Steps = slices.Insert(slices.Clone(paused.Steps), i, script.Step{Verb: script.Wait, Delay: before.Delay})
		}
	}
	return &paused
}

func (f *Failure) withOnly(cause *Failure) (scripts []*script.Script) {
	kinds, needed := f.Kinds(), cause.conditions(f)
	for _, name := range cause.conditions(f) {
		needed = append(needed, cause.covers.settings[name]...)
	}
	if len(needed) > 0 {
		needed = append(needed, adapter.PayloadBytes.Name)
	}
	for _, matched := range f.matches(cause) {
		s := f.Keep(func(i int) bool {
			return !isChange(kinds[i]) || slices.Contains(matched, i) || cause.absorbs(&f.Steps[i])
		})
		maps.DeleteFunc(s.Settings, func(name, _ string) bool { return !slices.Contains(needed, name) && !f.setting(name, cause).Enables })
		if cause.WithoutProducerTimes().Key() == cause.Key() {
			s = s.WithoutProducerTimes()
		}
		if cause.Nodes == 1 {
			s = cmp.Or(s.OnOneNode(), s)
		}
		if !slices.ContainsFunc(scripts, func(other *script.Script) bool { return other.Key() == s.Key() }) {
			scripts = append(scripts, s)
		}
	}
	return scripts
}

// maxMatches bounds the replays with which a failure is reduced to one cause.
const maxMatches = 6

// matches returns ways in which steps of f can stand for the cause's: the latest steps, the earliest, and then the earliest
// with one request replaced by a later one of its kind. Only one of three consumers may have the filter that a bug needs.
func (f *Failure) matches(cause *Failure) [][]int {
	kinds, earliest := f.Kinds(), f.match(cause, false)
	all := [][]int{f.match(cause, true), earliest}
	for n, first := range earliest {
		end := len(kinds)
		if n+1 < len(earliest) {
			end = earliest[n+1]
		}
		for i := first + 1; i < end && len(all) < maxMatches; i++ {
			if isChange(kinds[i]) && kinds[i] == kinds[first] {
				all = append(all, slices.Replace(slices.Clone(earliest), n, n+1, i))
			}
		}
	}
	return all
}

// Without returns f's script without the cause. If that script fails too, the cause has hidden another bug.
//
// It lacks every step like the cause's last request or, if the cause has only appends, its last fault.
// Shrinking may have simplified that step, so if f has no step of its kind, the verb is enough. Without
// returns nil if that leaves all steps or none.
func (f *Failure) Without(cause *Failure) *script.Script {
	causes, kinds, last := cause.Kinds(), f.Kinds(), -1
	for i, kind := range causes {
		if isChange(kind) && (last < 0 || cause.Steps[last].IsFault() || !cause.Steps[i].IsFault()) {
			last = i
		}
	}
	if last < 0 {
		return nil
	}
	like := func(i int) bool { return kinds[i] == causes[last] }
	if matched := f.match(cause, true); matched != nil && cause.covers.steps[cause.Steps[last].Line] != nil {
		i := slices.IndexFunc(matched, func(i int) bool { return like(i) || cause.covers.replaces(&cause.Steps[last], &f.Steps[i], kinds[i]) })
		like = func(k int) bool { return kinds[k] == kinds[matched[i]] }
	} else if !slices.Contains(kinds, causes[last]) {
		like = func(i int) bool { return isChange(kinds[i]) && f.Steps[i].Verb == cause.Steps[last].Verb }
	}
	s := f.Keep(func(i int) bool { return !like(i) })
	if len(s.Steps) == 0 || len(s.Steps) == len(f.Steps) {
		return nil
	}
	return s
}
