package powerfs

import (
	"fmt"
	"slices"
	"strings"
)

// maxListed bounds each list of a Loss.
const maxListed = 200

// Loss describes what a power loss did to the unsynced changes of a Disk.
type Loss struct {
	// Kept and Dropped describe the changes in the order of their calls. If a list is too long, its last
	// element counts the rest. DroppedCount is the number of all dropped changes.
	Kept         []string `json:"kept,omitempty"`
	Dropped      []string `json:"-"`
	DroppedCount int      `json:"-"`
	// Fsyncs describes the calls that would have made the dropped changes durable in time.
	Fsyncs []string `json:"missing_fsyncs,omitempty"`
	// Torn is set if a file has kept only a part of a write, or has zeros in the place of an append.
	Torn bool `json:"torn,omitempty"`
	// OnlyPOSIX is set if ext4 cannot leave this state in its default mode, although POSIX allows it.
	OnlyPOSIX bool `json:"only_posix,omitempty"`
	// Assumption, unless it is empty, is a clause that must be true for ext4 to tear a write in this way.
	Assumption string `json:"-"`
	// Lost has one element for each dropped change, in the order of the calls.
	Lost []Lost `json:"-"`
}

// Lost is a change that has not survived whole.
type Lost struct {
	*Call // shared with the snapshots
	// Number is the value of Disk.Calls during the call, and Text the change's element of Loss.Dropped.
	Number int
	Text   string
	Fate   Fate
}

// Fate says how a change was lost.
type Fate string

const (
	Dropped     Fate = "dropped"
	Torn        Fate = "torn"
	Zeroed      Fate = "zeroed" // an append has kept its length, but no data
	FsyncFailed Fate = "failed fsync"
)

// The values of Loss.Assumption.
const (
	longerMessages = "longer messages put the end of a page there"
	partialPage    = "the drive writes only some sectors of a page"
)

// describe says what an outcome of the snapshot keeps and drops.
func (s *Snapshot) describe(o outcome) *Loss {
	l := o.describe()
	l.OnlyPOSIX = !s.possibleOnExt4(o)
	return l
}

func (o outcome) describe() *Loss {
	l := &Loss{}
	for i, end := range o.visibleEnds() {
		c := &o[i]
		switch {
		case c.forgotten():
			l.addDropped(FsyncFailed, c, c.String()+", whose fsync had failed")
		case c.kept(), c.extends() && c.keepsAllData() && end >= c.lastPart().End:
			l.Kept = append(l.Kept, c.String())
		case c.keepsSomeData() && end > c.parts[0].Offset:
			l.addTorn(c)
		case c.extends() && end > c.parts[0].Length:
			l.addDropped(Zeroed, c, "the data, but not the new length, of "+c.String())
			l.Torn = true
		default:
			l.addDropped(Dropped, c, c.String())
		}
	}
	for _, m := range o.missingFsyncs(l.Lost, Interrupted{}) {
		l.Fsyncs = append(l.Fsyncs, m.String())
	}
	l.DroppedCount = len(l.Dropped)
	l.Kept, l.Dropped, l.Fsyncs = bounded(l.Kept), bounded(l.Dropped), bounded(l.Fsyncs)
	return l
}

// visibleEnds returns, for each change, the offset from which its bytes cannot show after the power loss.
func (o outcome) visibleEnds() []int64 {
	ends, lengths := make([]int64, len(o)), o.lengths()
	for i := range slices.Backward(o) {
		c := &o[i]
		ends[i] = lengths[c.inode()]
		if c.resizes() && c.keepsMetadata {
			lengths[c.inode()] = min(ends[i], c.lastPart().Offset)
		}
	}
	return ends
}

func (l *Loss) addDropped(fate Fate, c *change, text string) {
	l.Dropped = append(l.Dropped, text)
	l.Lost = append(l.Lost, Lost{Call: c.Call, Number: c.number, Text: text, Fate: fate})
}

func (l *Loss) addTorn(c *change) {
	text := "a part of " + c.String()
	switch {
	case c.Kind == Truncate:
		text = c.String() + ", but not the zeros with which it fills the rest of that page"
	case c.cut > 0:
		text = fmt.Sprintf("all but %d of the bytes of %s", c.cut-c.parts[0].Offset, c)
	}
	l.addDropped(Torn, c, text)
	l.Torn = true
	if c.assumesBoundary {
		l.Assumption = longerMessages
	} else if slices.ContainsFunc(c.pages, func(p pageChange) bool { return p.kept != 0 && p.kept != p.written }) {
		l.Assumption = partialPage
	}
}

func bounded(list []string) []string {
	if len(list) <= maxListed {
		return list
	}
	return append(slices.Clone(list[:maxListed]), fmt.Sprintf("and %d more", len(list)-maxListed))
}

func (c *change) String() string {
	switch c.Kind {
	case Write:
		return fmt.Sprintf("the write of %d bytes at offset %d of %s", c.Bytes, c.parts[0].Offset, c.Path)
	case Truncate, Allocate:
		if hole := c.parts[0]; c.Kind == Allocate && hole.End > 0 {
			return fmt.Sprintf("the zeroing of %d bytes at offset %d of %s", hole.End-hole.Offset, hole.Offset, c.Path)
		}
		return fmt.Sprintf("the change of the length of %s to %d", c.Path, c.lastPart().Offset)
	case Rename:
		return fmt.Sprintf("the rename of %s to %s", c.Path, c.To)
	case Link:
		return "the link " + c.To
	case Unlink, Rmdir:
		return "the removal of " + c.Path
	}
	return "the creation of " + c.Path
}

// Add adds the loss of another node. Each of its descriptions gets a prefix.
func (l *Loss) Add(other *Loss, prefix string) {
	add := func(list *[]string, more []string) {
		for _, text := range more {
			*list = append(*list, prefix+text)
		}
	}
	add(&l.Kept, other.Kept)
	add(&l.Dropped, other.Dropped)
	add(&l.Fsyncs, other.Fsyncs)
	l.DroppedCount, l.Torn, l.OnlyPOSIX = l.DroppedCount+other.DroppedCount, l.Torn || other.Torn, l.OnlyPOSIX || other.OnlyPOSIX
}

// Account returns lines for a bug report: what was kept and dropped, which fsyncs were missing, and whether
// ext4's rules exclude the state. Only a caller that knows the replays on ext4 may say the opposite.
func (l *Loss) Account() (lines []string) {
	list := func(title string, items []string) {
		if len(items) > 0 {
			lines = append(lines, title, "     "+strings.Join(items, "\n     "))
		}
	}
	if len(l.Dropped) == 0 {
		return []string{"The power loss dropped nothing."}
	}
	list("Of the changes that were not fsynced, the power loss kept:", l.Kept)
	list("The power loss dropped:", l.Dropped)
	list("These calls would have prevented that:", l.Fsyncs)
	if l.OnlyPOSIX {
		lines = append(lines, "POSIX allows this state. By its ordering rules, ext4 does not leave it in its default mode.")
	}
	return lines
}
