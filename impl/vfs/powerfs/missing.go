package powerfs

import (
	"fmt"
	"slices"
)

// MissingFsync is a call that would have made some dropped changes durable in time.
type MissingFsync struct {
	// Path is the file or directory to fsync.
	Path string
	// After describes the last of those changes, and Number is that of its call.
	After  string
	Number int
	// Before describes a later change that has survived them, or is empty.
	Before string
}

func (m MissingFsync) String() string {
	path := m.Path
	if path == "." {
		path = "the data directory"
	}
	text := fmt.Sprintf("an fsync of %s after %s", path, m.After)
	if m.Before != "" {
		text += ", and before " + m.Before
	}
	return text
}

// Interrupted is the work that a power loss has cut short, such as a request. Its zero value stands for none.
type Interrupted struct {
	// First is the number of its first call, and Calls holds those that have taken effect, as a Watch has seen them.
	First int
	Calls []Call
}

// MissingFsyncs returns the calls that would have saved the dropped changes. A change of the interrupted work needs one
// only before a later change that has survived, because a power loss can precede any other fsync.
func (a Aftermath) MissingFsyncs(work Interrupted) []MissingFsync {
	return a.outcome.missingFsyncs(a.Loss.Lost, work)
}

func (o outcome) missingFsyncs(lost []Lost, work Interrupted) (missing []MissingFsync) {
	unsynced := map[*Call]bool{}
	for _, l := range lost {
		unsynced[l.Call] = l.Fate == Dropped || l.Fate == Zeroed || l.Fate == Torn && work.First > 0
	}
	var paths []string
	lastDropped := map[string]int{}
	for i := range o {
		interrupted := 0 < work.First && work.First <= o[i].number
		if !unsynced[o[i].Call] || interrupted && o.survivorAfter(i, work.Calls) == "" {
			continue
		}
		for _, path := range o[i].syncPaths() {
			if _, seen := lastDropped[path]; !seen {
				paths = append(paths, path)
			}
			lastDropped[path] = i
		}
	}
	for _, path := range paths {
		i := lastDropped[path]
		missing = append(missing, MissingFsync{Path: path, After: o[i].String(), Number: o[i].number, Before: o.survivorAfter(i, work.Calls)})
	}
	return missing
}

// survivorAfter describes a change after change i that has survived, or returns "". That may be one of the calls whose
// change was durable. It skips the writes that directly continue change i, because FUSE splits one write(2) into such parts.
func (o outcome) survivorAfter(i int, calls []Call) string {
	next := i + 1
	for next < len(o) && o[next].continues(&o[next-1]) {
		next++
	}
	if k := slices.IndexFunc(o[next:], func(c change) bool { return c.kept() && !c.restored }); k >= 0 {
		return o[next+k].String()
	}
	for _, c := range calls {
		unsynced := slices.ContainsFunc(o, func(other change) bool { return other.number == c.number })
		if c.number > o[i].number && c.Kind != Fsync && !unsynced {
			return fmt.Sprintf("the %s of %s", c.Kind, c.Path)
		}
	}
	return ""
}

// continues reports whether c writes the bytes that follow those of another write.
func (c *change) continues(other *change) bool {
	return c.Kind == Write && other.Kind == Write && c.sameFile(other) && c.parts[0].Offset == other.parts[0].End
}
