// Package powerloss says which changes the power losses of a run have dropped from a powerfs disk, and which fsyncs
// would have saved them. It sees a run as a list of requests, and knows nothing of what they mean.
package powerloss

import (
	"slices"

	"purgelab/impl/vfs/powerfs"
)

// A Request is one piece of work that a program has done on the disk, or a crash.
type Request struct {
	Name string
	// FirstCall is the disk's number for the request's first call. It is 0 if the request cannot change the disk.
	FirstCall int
	// Faulted is set if a fault has fallen in one of its calls, and Acknowledged if it was answered nevertheless.
	Faulted, Acknowledged bool
	// Done holds the calls that have taken effect before a crash at one of them.
	Done []powerfs.Call
	// Aftermath is what a crash has left. Its Loss is nil unless the power has failed.
	Aftermath powerfs.Aftermath
}

// Lost returns the changes that a crash has dropped.
func (q Request) Lost() []powerfs.Lost {
	if q.Aftermath.Loss == nil {
		return nil
	}
	return q.Aftermath.Loss.Lost
}

// An Origin is the request that has made a change.
type Origin struct {
	// Request is its name, or "" for a change that precedes the run.
	Request string
	// Inherited is set if a fault has fallen in a call of that request, and the program has gone on with its change. A
	// thread may have made that call after the reply.
	Inherited bool
	// Interrupted is set if the power loss has fallen in a call of that request, and InFlight if also before its reply.
	Interrupted, InFlight bool
}

// OriginOf returns the origin of the change with the given number. The run ends before the power loss that drops it.
func OriginOf(run []Request, number int) (o Origin) {
	for i, q := range run {
		if 0 < q.FirstCall && q.FirstCall <= number {
			last := i == len(run)-1
			o = Origin{Request: q.Name, Inherited: q.Faulted && !last, Interrupted: q.Faulted && last}
			o.InFlight = o.Interrupted && !q.Acknowledged
		}
	}
	return o
}

// An Account describes the power losses of a run.
type Account struct {
	// Lost holds the dropped changes, and Dropped describes them.
	Lost    []powerfs.Lost
	Dropped []string
	// Missing describes the fsyncs that would have saved them.
	Missing []string
	// MissingAfter holds, for each of those, the number of the call that it must follow.
	MissingAfter []int
	// NoFsyncInTime is set if all belong to the requests that the power losses have interrupted, so that no fsync is missing.
	NoFsyncInTime bool
}

// Describe returns the account of a run. It leaves out the files that irrelevant selects, which a file system may have to
// drop along with others, unless a power loss has dropped nothing else.
func Describe(run []Request, irrelevant func(path string) bool) (a Account) {
	dropped, inFlight := false, true
	for at, q := range run {
		if len(q.Lost()) == 0 {
			continue
		}
		q.Aftermath.Loss = without(q.Aftermath.Loss, irrelevant)
		a.Lost, a.Dropped = append(a.Lost, q.Lost()...), append(a.Dropped, q.Aftermath.Loss.Dropped...)
		var work powerfs.Interrupted
		for _, lost := range q.Lost() {
			switch o := OriginOf(run[:at], lost.Number); {
			case o.InFlight:
				done := slices.DeleteFunc(slices.Clone(run[at-1].Done), func(c powerfs.Call) bool { return irrelevant(c.Path) })
				work = powerfs.Interrupted{First: run[at-1].FirstCall, Calls: done}
				dropped = true
			case o.Inherited && lost.Fate == powerfs.FsyncFailed: // its own request has tried to fsync it
			default:
				inFlight = false
			}
		}
		for _, missing := range q.Aftermath.MissingFsyncs(work) {
			text := missing.String()
			if OriginOf(run[:at], missing.Number).Inherited { // a fault has prevented the request's own fsync
				text = "in the recovery or a later request, " + text
			}
			a.Missing, a.MissingAfter = append(a.Missing, text), append(a.MissingAfter, missing.Number)
		}
	}
	a.NoFsyncInTime = dropped && inFlight && len(a.Missing) == 0
	return a
}

// without returns a copy of a loss that lacks the changes of some files, or the loss itself if it has no others.
func without(loss *powerfs.Loss, omits func(path string) bool) *powerfs.Loss {
	rest := *loss
	rest.Lost, rest.Dropped = nil, slices.Clone(loss.Dropped)
	for _, lost := range loss.Lost {
		if omits(lost.Path) {
			rest.Dropped = slices.DeleteFunc(rest.Dropped, func(text string) bool { return text == lost.Text })
		} else {
			rest.Lost = append(rest.Lost, lost)
		}
	}
	if len(rest.Lost) == 0 {
		return loss
	}
	return &rest
}
