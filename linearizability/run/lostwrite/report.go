package lostwrite

import (
	"fmt"
	"slices"
	"strings"

	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/powerfs"
	"purgelab/traces/vectors/driver/powerloss"
)

// Report names the dropped writes that a failure needs. Times are simulated milliseconds.
type Report struct {
	// Property is the violated property that the report explains. Find leaves it to its caller.
	Property string `json:"property"`
	// Replica and At identify the power loss. Trial is set if it has hit a copy of the disk, in a trial recovery.
	Replica int   `json:"replica"`
	At      int64 `json:"at"`
	Trial   bool  `json:"trial,omitempty"`
	// Evicted is set if no power loss has dropped the changes, but the page cache, after a failed fsync.
	Evicted bool `json:"evicted,omitempty"`
	// InBuffer is set if the changes have never reached the disk, but were lost with the write buffers of the process.
	InBuffer bool `json:"inBuffer,omitempty"`
	// Dropped holds the first of the needed changes, and More counts the rest.
	Dropped []Change `json:"dropped"`
	More    int      `json:"more,omitempty"`
	Missing []Fsync  `json:"missing,omitempty"`
	// Calls holds the disk's calls around the dropped changes, and its last ones before the power loss.
	Calls []Call `json:"calls"`
}

// Change is a dropped change, and the call that has made it.
type Change struct {
	Text string `json:"text"`
	At   int64  `json:"at"`
	Site
}

// Fsync is an fsync that would have saved some dropped changes.
type Fsync struct {
	Text string `json:"text"`
	// After is the call that it must follow.
	After Site `json:"after"`
	// Site is an fsync that was seen, or nil, since a call that was not made has no line. Seen says where.
	Site *Site `json:"site,omitempty"`
	Seen Seen  `json:"seen,omitempty"`
}

// Seen says how the fsync of Fsync.Site relates to the dropped change.
type Seen string

// The values of Seen. All but Failed concern like changes; see kind.
const (
	Failed    Seen = "failed"             // the fsync was called for this change, and has failed
	Correct   Seen = "without the defect" // it makes such changes durable in the run without the defect
	Elsewhere Seen = "elsewhere"          // it makes such changes durable at other times
)

// Call is one call of the disk.
type Call struct {
	At   int64  `json:"at"`
	Text string `json:"text"`
	Site
	// Dropped marks a call of Report.Dropped. Omitted counts the calls before this one that the list leaves out.
	Dropped bool `json:"dropped,omitempty"`
	Omitted int  `json:"omitted,omitempty"`
}

// A report has at most maxDropped changes and as many fsyncs, and nearCalls calls on each side of a change.
const (
	maxDropped = 4
	nearCalls  = 8
)

// report describes the needed changes of l. correct holds the fsyncs of the run without its defect, if it has one.
func (r *recorder) report(l *loss, needed []*call, correct syncs) *Report {
	byNumber := map[int]*call{}
	var witnessed []powerfs.Witnessed
	for _, c := range needed {
		byNumber[c.number] = c
		witnessed = append(witnessed, powerfs.Witnessed{Call: c.Call, Number: c.number, Parts: l.unsynced[c], Dropped: l.dropped[c]})
	}
	account := powerloss.Describe([]powerloss.Request{{Aftermath: powerfs.AftermathOf(witnessed)}}, func(string) bool { return false })
	if len(account.Lost) == 0 {
		return nil
	}
	out := &Report{
		Replica: l.replica, At: l.at, Trial: l.trial, Evicted: l.cause == crashfs.Eviction, InBuffer: l.cause == crashfs.Exit,
		More: max(len(account.Lost)-maxDropped, 0),
	}
	var shown, authors []*call
	for _, lost := range account.Lost[:len(account.Lost)-out.More] {
		c := byNumber[lost.Number]
		author := l.author(c)
		shown, authors = append(shown, c), append(authors, author)
		out.Dropped = append(out.Dropped, Change{lost.Text, author.at, author.site()})
		if c.failedSync != nil && !slices.ContainsFunc(shown[:len(shown)-1], func(x *call) bool { return x.failedSync == c.failedSync }) {
			text := "a successful fsync of " + c.failedSync.Path + ", for which no later one makes up"
			out.Missing = append(out.Missing, Fsync{Text: text, After: author.site(), Site: new(c.failedSync.site()), Seen: Failed})
		}
	}
	for i, text := range account.Missing[:min(len(account.Missing), maxDropped)] {
		c := l.author(byNumber[account.MissingAfter[i]])
		f := Fsync{Text: text, After: c.site()}
		f.Site, f.Seen = r.usualSync(c, correct)
		out.Missing = append(out.Missing, f)
	}
	out.Calls = l.callsAround(authors)
	return out
}

func (l *loss) callsAround(dropped []*call) (out []Call) {
	var all []*call
	for c := l.last; c != nil; c = c.previous {
		all = append(all, c)
	}
	slices.Reverse(all)
	anchors := []int{len(all) - 1}
	for _, c := range dropped {
		anchors = append(anchors, slices.Index(all, c))
	}
	omitted := 0
	for i, c := range all {
		if !slices.ContainsFunc(anchors, func(a int) bool { return a-nearCalls <= i && i <= a+nearCalls }) {
			omitted++
			continue
		}
		text := strings.TrimPrefix(c.Call.String(), string(c.Label)+" ")
		if c.buffered {
			text = "buffered " + text
		}
		out = append(out, Call{At: c.at, Text: text, Site: c.site(), Dropped: slices.Contains(dropped, c), Omitted: omitted})
		omitted = 0
	}
	return out
}

// A Line is a named statement of a report, with the lines that locate it in the source.
type Line struct {
	Name, Text string
	Places     []string
}

// Event names what has dropped the changes.
func (r *Report) Event() string {
	switch {
	case r.Evicted:
		return fmt.Sprintf("an eviction from the page cache of replica %d", r.Replica)
	case r.InBuffer && r.Trial:
		return fmt.Sprintf("the loss of the write buffers in a trial recovery of replica %d", r.Replica)
	case r.InBuffer:
		return fmt.Sprintf("the loss of the write buffers in a crash of replica %d", r.Replica)
	case r.Trial:
		return fmt.Sprintf("a power loss of a copy of the disk of replica %d", r.Replica)
	}
	return fmt.Sprintf("a power loss of replica %d", r.Replica)
}

// Lines returns the report for a reader: the power loss, each dropped change and each missing fsync.
func (r *Report) Lines() []Line {
	lines := []Line{{Name: "loss", Text: fmt.Sprintf("%s at %d ms; %s holds if these changes survive it", r.Event(), r.At, r.Property)}}
	for i, c := range r.Dropped {
		l := Line{"dropped", fmt.Sprintf("%s, made at %d ms", c.Text, c.At), []string{c.Site.String()}}
		if callers := c.Callers(); callers != "" && (i == 0 || callers != r.Dropped[i-1].Callers()) {
			l.Places = append(l.Places, "called from "+callers)
		}
		lines = append(lines, l)
	}
	if r.More > 0 {
		lines = append(lines, Line{Name: "dropped", Text: fmt.Sprintf("and %d more", r.More)})
	}
	for _, f := range r.Missing {
		l := Line{"missing", f.Text, []string{"after " + f.After.String()}}
		if f.Site != nil {
			l.Places = append(l.Places, introductions[f.Seen]+f.Site.String())
			if callers := f.Site.Callers(); callers != "" {
				l.Places = append(l.Places, "called from "+callers)
			}
		}
		lines = append(lines, l)
	}
	return lines
}

var introductions = map[Seen]string{
	Failed:    "the fsync that failed: ",
	Correct:   "without the defect, such changes are fsynced by ",
	Elsewhere: "at other times, such changes are fsynced by ",
}
