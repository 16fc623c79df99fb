package probe

import (
	"slices"

	"purgelab/linearizability/check"
	"purgelab/model/broker"
)

// sharedHarms lists the classes of violation that describe one harm. Which of them a history shows
// depends on the read that notices the harm first.
var sharedHarms = [][]broker.Class{
	{broker.LostAppend, broker.Gap, broker.FreshSkipped, broker.UnrequestedPurge, broker.LostWrite, broker.PositionReused, broker.LatestRegressed},
	{broker.PurgedReturned, broker.StartBack, broker.IgnoredDeletion, broker.LimitExceeded, broker.WrongCount},
}

// harm returns a name that is equal for the classes of one harm.
func harm(class string) string {
	for _, classes := range sharedHarms {
		if slices.Contains(classes, broker.Class(class)) {
			return string(classes[0])
		}
	}
	return class
}

// sameHarm returns a function that reports whether a violation does the same harm as v.
func sameHarm(v check.Violation) func(check.Violation) bool {
	return func(other check.Violation) bool { return harm(string(other.Class)) == harm(string(v.Class)) }
}
