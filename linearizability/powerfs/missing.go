package powerfs

import (
	"fmt"
	"math"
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

// MissingFsyncs returns the calls that would have saved the dropped changes. The calls from the number inProgress on
// belong to work that the power loss has interrupted. Those need an fsync only before a later change that has survived,
// because a power loss can precede any other.
func (a Aftermath) MissingFsyncs(inProgress int) []MissingFsync {
	return a.outcome.missingFsyncs(a.Loss.Lost, inProgress)
}

// noCall is above the number of every call.
const noCall = math.MaxInt

func (o outcome) missingFsyncs(lost []Lost, inProgress int) (missing []MissingFsync) {
	unsynced := map[*Call]bool{}
	for _, l := range lost {
		unsynced[l.Call] = l.Fate == Dropped || l.Fate == Zeroed
	}
	var paths []string
	lastDropped := map[string]int{}
	for i := range o {
		if !unsynced[o[i].Call] || o[i].number >= inProgress && o.survivorAfter(i) == nil {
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
		m := MissingFsync{Path: path, After: o[i].String(), Number: o[i].number}
		if survivor := o.survivorAfter(i); survivor != nil {
			m.Before = survivor.String()
		}
		missing = append(missing, m)
	}
	return missing
}

// survivorAfter returns the first change after change i that has survived, or nil. It skips the writes that directly
// continue change i, because FUSE splits one write(2) into such parts.
func (o outcome) survivorAfter(i int) *change {
	next := i + 1
	for next < len(o) && o[next].continues(&o[next-1]) {
		next++
	}
	if k := slices.IndexFunc(o[next:], func(c change) bool { return c.kept() && !c.restored }); k >= 0 {
		return &o[next+k]
	}
	return nil
}

// continues reports whether c writes the bytes that follow those of another write.
func (c *change) continues(other *change) bool {
	return c.Kind == Write && other.Kind == Write && c.sameFile(other) && c.parts[0].Offset == other.parts[0].End
}
