package triage

import (
	"cmp"
	"math"
	"slices"

	"purgelab/linearizability/check"
	"purgelab/model/broker"
)

// Harms returns the worst violation of each harm, the worst harm first. Of equally bad violations, that
// whose evidence ends earliest comes first, because later ones may be its consequences.
func Harms(violations []check.Violation) (worst []check.Violation) {
	line := func(v check.Violation) int {
		if len(v.Shown) == 0 {
			return math.MaxInt
		}
		return v.Shown[len(v.Shown)-1].Line
	}
	for _, v := range slices.SortedStableFunc(slices.Values(violations), func(a, b check.Violation) int {
		return cmp.Or(cmp.Compare(a.Class.Rank(), b.Class.Rank()), cmp.Compare(line(a), line(b)))
	}) {
		if !Shows(Classes(worst), v.Class) {
			worst = append(worst, v)
		}
	}
	return worst
}

// FollowsFrom reports whether a class of violation is only a consequence of a worse one in the same history. A lost or
// returned message also makes the counters wrong, and a wrong count the gauges beside it.
func FollowsFrom(c, worse broker.Class) bool {
	return c.OfCounter() && (worse.Harm() == broker.LostAppend || worse.Harm() == broker.PurgedReturned) || c.OfGauge() && worse == broker.WrongCounter
}

// Classes returns the distinct classes of violations, the worst first.
func Classes(violations []check.Violation) (classes []broker.Class) {
	for _, v := range violations {
		classes = append(classes, v.Class)
	}
	return Ranked(classes)
}

// Ranked sorts classes, the worst first, and removes duplicates.
func Ranked(classes []broker.Class) []broker.Class {
	slices.SortFunc(classes, func(a, b broker.Class) int { return cmp.Or(cmp.Compare(a.Rank(), b.Rank()), cmp.Compare(a, b)) })
	return slices.Compact(classes)
}

// Shows reports whether one of the classes is c, or a stronger sign of the same harm.
func Shows(classes []broker.Class, c broker.Class) bool {
	return slices.ContainsFunc(classes, func(own broker.Class) bool { return own.Includes(c) })
}

// Names returns the name of the first class, and those of the others.
func Names(classes []broker.Class) (first string, others []string) {
	for _, c := range classes[1:] {
		others = append(others, string(c))
	}
	return string(classes[0]), others
}

// Worst returns the violation that gives a failure its title.
func Worst(violations []check.Violation) check.Violation {
	harms, class := Harms(violations), Classes(violations)[0]
	return harms[slices.IndexFunc(harms, func(v check.Violation) bool { return v.Class == class })]
}
