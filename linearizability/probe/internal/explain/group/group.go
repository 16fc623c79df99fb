// Package group arranges the findings of a search for its report.
package group

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/triage"
	"purgelab/model/broker"
)

// Group is a set of failed probes that probably hit the same bug, because they do the same harm at the same read, and
// need the same faults, races and settings. Their scripts may remove messages in different ways. Its title describes the best.
type Group struct {
	// Class is that of the worst violation of the group's scripts, and Also lists those of the others.
	Class string   `json:"class"`
	Also  []string `json:"also,omitempty"`
	// Read names the request whose reply shows the worst violation. It is empty if no reply does.
	Read    string `json:"read,omitempty"`
	Cluster bool   `json:"cluster"`
	// Topics is set if the best script has more than one.
	Topics   int      `json:"topics,omitempty"`
	Settings []string `json:"settings,omitempty"`
	Outline  []string `json:"outline,omitempty"` // see Cause
	// Reproduced is false if the group's probes were not shrunk, or no replay repeated their
	// violation. Outline then describes a whole probe.
	Reproduced bool `json:"reproduced"`
	// Example is the seed of the probe with the best script, and Reason the violation that its report describes.
	Example uint64 `json:"example"`
	Reason  string `json:"reason"`
	// Command replays the example, if the group has no Scripts and that is a script.
	Command string `json:"command,omitempty"`
	// Steps holds the lines of the script that Command replays.
	Steps []string `json:"steps,omitempty"`
	// Seeds lists the group's probes, including those without a script that resemble one with a script.
	// In an exhaustive probe it lists the numbers of the scripts that have a directory.
	Seeds []uint64 `json:"seeds"`
	// Failures counts the group's probes or, in an exhaustive probe, all its scripts.
	Failures int `json:"failures"`
	// Skipped counts the scripts that were not run, because they contain one that makes a node fail, or shared its batch.
	Skipped int `json:"skipped,omitempty"`
	// Scripts holds the group's different scripts, the best first.
	Scripts []*result.Reproduction `json:"scripts"`
	// KnownAs lists the files of Sweep.Known that describe the group's scripts.
	KnownAs []string `json:"known_as,omitempty"`
	// Resembles names a known script with the same harm, faults and settings. It does not excuse the group.
	Resembles string `json:"resembles,omitempty"`
	// TrackRecord names the script of the track record that describes the group's best one, and FixedIn the release
	// that has fixed that bug. Neither excuses the group.
	TrackRecord string `json:"track_record,omitempty"`
	FixedIn     string `json:"fixed_in,omitempty"`

	run *play.Recording
}

// RunOf returns the run that the report on a group of an exhaustive probe describes. It is no method, because other
// programs can use Group.
func RunOf(g *Group) *play.Recording { return g.run }

// Title describes the group in a line: the harm, the read that shows it, the steps that lead to it, and its conditions.
func (g *Group) Title() string {
	title := cmp.Or(g.Class, "violation without a class")
	if g.Read != "" {
		title += " in " + withoutCommonEnding(g.Read, g.Class)
	}
	if len(g.Outline) > 0 {
		title += " after " + enumerate(g.Outline)
	}
	if g.Cluster {
		title += ", on a cluster"
	} else {
		title += ", on one node"
	}
	if g.Topics > 1 {
		title += fmt.Sprintf(" with %d topics", g.Topics)
	}
	if len(g.Settings) == 1 {
		title += ", with the setting " + g.Settings[0]
	} else if len(g.Settings) > 1 {
		title += ", with the settings " + enumerate(g.Settings)
	}
	switch {
	case g.Reproduced || g.KnownAs != nil:
		return title
	case len(g.Scripts) == 0 || g.Scripts[0].Replays == 0:
		return title + " (not shrunk)"
	}
	return title + " (not reproduced)"
}

// withoutCommonEnding removes from a phrase the last words of another one, if it ends with them too. One word stays.
func withoutCommonEnding(phrase, other string) string {
	words, others := strings.Fields(phrase), strings.Fields(other)
	for len(words) > 1 && len(others) > 0 && words[len(words)-1] == others[len(others)-1] {
		words, others = words[:len(words)-1], others[:len(others)-1]
	}
	return strings.Join(words, " ")
}

// enumerate returns "a", "a and b" or "a, b and c". It needs at least one item.
func enumerate(items []string) string {
	last := len(items) - 1
	if last == 0 {
		return items[0]
	}
	return strings.Join(items[:last], ", ") + " and " + items[last]
}

// Precedent says what the track record has on the group, or returns "".
func (g *Group) Precedent() string {
	switch {
	case g.TrackRecord == "":
		return ""
	case g.FixedIn == "":
		return g.TrackRecord + " in the track record, which names no release that fixes it"
	}
	return g.TrackRecord + " in the track record, fixed in " + g.FixedIn
}

// Finding is a failure that a search has followed up.
type Finding struct {
	// Failure has the shrunk script. If Reproduction is nil, it has the steps of the whole probe.
	triage.Failure
	Reproduction *result.Reproduction
	// Number is the seed of the probe or the number of the script, and Reason its violation.
	Number uint64
	Reason string
	// Command replays a script that has not been shrunk.
	Command string
	// Run is the run that its report describes, or nil for a workload.
	Run *play.Recording
	// Count is the number of failed probes or scripts that are counted under the finding.
	Count int
	// Skipped is the number of scripts that were not run, because they contain this one and a node would fail.
	Skipped int
	// Workload is set for a random workload. If no replay has reproduced it, it is listed with a new finding that
	// it resembles, like.
	Workload bool
	like     *Finding
	// KnownAs lists the files of the known scripts that are the same bug.
	KnownAs []string
	// Recorded holds the scripts of the track record that it resembles.
	Recorded []*triage.Known
}

// Reproduced reports whether the finding's script has failed on a new broker.
func (f *Finding) Reproduced() bool { return f.Reproduction != nil && f.Reproduction.Reproduced > 0 }

// Of groups findings, the worst first, and separates the known ones from the others.
func Of(findings []*Finding, scripts []*triage.Known) (unknown, known []*Group) {
	var members [][]*Finding
	byKey := map[string]int{}
	for _, f := range findings {
		f.like = nil
		for _, other := range findings {
			if f.like == nil && f.Workload && other.Reproduced() && other.KnownAs == nil && f.Resembles(&other.Failure) {
				f.like = other
			}
		}
		shown := f.shown()
		key := fmt.Sprint(shown.Reproduced(), shown.Description())
		switch {
		case shown.KnownAs != nil:
			key = shown.KnownAs[0]
		case len(shown.Recorded) > 0 && shown.RacingPair() != nil && !shown.Workload: // one race shows at many calls and reads
			key = fmt.Sprint(shown.Reproduced(), shown.Recorded[0].File)
		case shown.Workload && !shown.Reproduced(): // nothing says what it needs
			key = fmt.Sprint(shown.Harm(), shown.Nodes > 1)
		case shown.Reproduction == nil && shown.Case() == "":
			key = fmt.Sprint(shown.Harm(), shown.Read(), shown.Nodes > 1, shown.RacingRemovals())
		}
		if _, ok := byKey[key]; !ok {
			byKey[key], members = len(members), append(members, nil)
		}
		members[byKey[key]] = append(members[byKey[key]], f)
	}
	unknown = []*Group{}
	for _, m := range members {
		g := newGroup(m)
		if g.KnownAs != nil {
			known = append(known, g)
			continue
		}
		if i := slices.IndexFunc(scripts, func(k *triage.Known) bool { return k.Suggests(&m[0].Failure) }); i >= 0 {
			g.Resembles = scripts[i].File
		}
		unknown = append(unknown, g)
	}
	return WorstFirst(unknown), known
}

// WorstFirst sorts groups by their harm, and returns them.
func WorstFirst(groups []*Group) []*Group {
	// A state that only POSIX allows matters less than one that a common file system can leave.
	// A violation that affects no message matters least.
	rank := func(g *Group) int {
		if broker.Class(g.Class).Rank() >= broker.WrongCount.Rank() {
			return 2
		}
		return unlikely(g.Scripts...)
	}
	slices.SortStableFunc(groups, func(a, b *Group) int {
		one, other := broker.Class(a.Class), broker.Class(b.Class)
		shrunkFirst := min(len(b.Scripts), 1) - min(len(a.Scripts), 1)
		return cmp.Or(rank(a)-rank(b), one.Harm().Rank()-other.Harm().Rank(), shrunkFirst, one.Rank()-other.Rank())
	})
	return groups
}

// unlikely returns 0 if there are no scripts, or one needs no state of the disk that only POSIX allows, and otherwise 1.
func unlikely(scripts ...*result.Reproduction) int {
	if len(scripts) == 0 || slices.ContainsFunc(scripts, func(r *result.Reproduction) bool { return !r.DiskReplay.Unlikely() }) {
		return 0
	}
	return 1
}

// shown returns the finding whose script stands for f.
func (f *Finding) shown() *Finding {
	if f.like != nil && !f.Reproduced() && f.KnownAs == nil {
		return f.like
	}
	return f
}

func newGroup(members []*Finding) *Group {
	g := &Group{Reproduced: members[0].shown().Reproduced(), Scripts: []*result.Reproduction{}}
	var classes []broker.Class
	var scripts []*Finding
	for _, f := range members {
		g.Seeds, g.Failures, g.KnownAs = append(g.Seeds, f.Number), g.Failures+f.Count, append(g.KnownAs, f.KnownAs...)
		g.Skipped += f.Skipped
		if classes = append(classes, f.shown().Classes...); f.Reproduction != nil && f.shown() == f {
			scripts = append(scripts, f)
		}
	}
	g.Seeds, g.KnownAs = slices.Compact(slices.Sorted(slices.Values(g.Seeds))), slices.Compact(slices.Sorted(slices.Values(g.KnownAs)))
	// The best script shows the worst harm, and does so reliably, with few settings, few steps and small numbers.
	slices.SortStableFunc(scripts, func(f, h *Finding) int {
		a, b := f.Reproduction, h.Reproduction
		return cmp.Or(cmp.Compare(f.Classes[0].Rank(), h.Classes[0].Rank()), cmp.Compare(unlikely(a), unlikely(b)), cmp.Compare(b.Reproduced*a.Replays, a.Reproduced*b.Replays),
			cmp.Compare(len(a.Settings), len(b.Settings)), cmp.Compare(a.Steps, b.Steps), cmp.Compare(len(f.Key()), len(h.Key())))
	})
	for i, f := range scripts {
		if !slices.ContainsFunc(scripts[:i], func(better *Finding) bool { return triage.Compare(&better.Failure, &f.Failure) == triage.Same }) {
			g.Scripts = append(g.Scripts, f.Reproduction)
		}
	}
	first := append(scripts, members[0].shown())[0]
	g.Example, g.Reason, g.Command = first.Number, first.Reason, first.Command
	if g.run = first.Run; g.Command != "" {
		g.Steps = g.run.Script.Lines()
	}
	g.Class, g.Also = triage.Names(triage.Ranked(classes))
	if len(first.Recorded) > 0 {
		g.TrackRecord, g.FixedIn = first.Recorded[0].File, first.Recorded[0].FixedIn()
	}
	g.describe(first.Read(), first.Script)
	return g
}

func (g *Group) describe(read string, s *script.Script) {
	needs := result.Reproducing(s)
	g.Read, g.Cluster, g.Topics, g.Settings, g.Outline = read, needs.Nodes > 1, needs.Topics, needs.Settings, needs.Outline
}

// Title returns the title of a group whose best script is s. r is nil if no replay was tried. own is set if the
// failure needs none, because it is no part of a search.
func Title(class broker.Class, read string, s *script.Script, r *result.Reproduction, own bool) string {
	g := &Group{Class: string(class), Reproduced: own}
	if r != nil {
		g.Reproduced, g.Scripts = r.Reproduced > 0, []*result.Reproduction{r}
	}
	g.describe(read, s)
	return g.Title()
}
