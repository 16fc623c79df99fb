package explain

import (
	"maps"
	"slices"

	"purgelab/impl/vfs/powerfs"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/play"
)

// A repeater runs variants of a failure's plan, to find out what the failure needs.
type repeater struct{ *play.Rerunner }

// repeat reports whether another plan fails in the same way, and describes that failure.
func (x *repeater) repeat(f play.Failure, p play.Plan) (play.Failure, bool) {
	r := x.RunOnce(p)
	if r == nil {
		return f, false
	}
	i := slices.IndexFunc(r.Findings, f.Finding.SameAs)
	if i < 0 || r.Findings[i].ErrorPattern() != f.Finding.ErrorPattern() {
		return f, false
	}
	found := r.Findings[i]
	found.Blamed = f.Finding.Blamed
	same := r.Failure(found).WithListingOf(f)
	same.Plan.Fixed = nil
	return same, true
}

// minimize lets each power loss of a failure drop only the changes that the failure needs.
func (x *repeater) minimize(f play.Failure) play.Failure {
	fixed := map[int]powerfs.Aftermath{}
	for n := 0; n < len(crashesOf(f)); n++ {
		crash := crashesOf(f)[n]
		if len(crash.Lost()) == 0 {
			continue
		}
		// Minimize does not ask about a smaller loss that leaves the same disk as one that has failed.
		described := crash.Aftermath.Loss
		fails := func(smaller powerfs.Aftermath) bool {
			p := f.Plan
			p.Fixed = maps.Clone(fixed)
			p.Fixed[n] = smaller
			same, fails := x.repeat(f, p)
			if fails {
				f, described = same, smaller.Loss
			}
			return fails
		}
		fixed[n] = crash.Aftermath.Minimize(fails)
		if !slices.Equal(described.Dropped, fixed[n].Loss.Dropped) {
			fails(fixed[n])
		}
	}
	return f
}

// crashesOf returns the crashes of the replica under test.
func crashesOf(f play.Failure) []play.Exchange {
	return slices.DeleteFunc(slices.Clone(f.Story), func(x play.Exchange) bool {
		return x.Request.Do != adapter.Crash || x.Request.Replica != client.Subject
	})
}

// shrink repeats the run of a failure without each step in turn, and describes the shortest run that still fails in
// the same way. It leaves out only what changes no expected value: crashes, snapshots, and ops without an effect.
func (x *repeater) shrink(f play.Failure) play.Failure {
	for step := f.Step - 1; step > 0; step-- {
		p := f.Plan
		steps := x.Omittable(p, step)
		if len(steps) == 0 || slices.Contains(steps, f.Step) || p.Armed && slices.Contains(steps, p.Step) {
			continue
		}
		p.Omits = slices.Concat(p.Omits, steps)
		if same, fails := x.repeat(f, p); fails && same.Call == f.Call && same.OnlyPOSIX == f.OnlyPOSIX && same.Assumption == f.Assumption {
			f = same
		}
	}
	return f
}
