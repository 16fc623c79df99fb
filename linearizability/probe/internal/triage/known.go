package triage

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"purgelab/internal/excerpt"
	"purgelab/internal/textfile"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/script/source"
	"purgelab/model/broker"
)

// The comments of a script file that say when its failure is known.
const (
	// Undecided begins a script that describes no failure.
	Undecided = "# undecided"
	breaks    = "# violations: "
	reads     = "# reads: "
	fuseOnly  = "# only on the FUSE disk"
	onlyWith  = "# only with "
	since     = "# since "
	fixed     = "# fixed in "
	// alternatives follows a step or a setting on its line.
	alternatives = "# or: "
)

var fewestMessages = regexp.MustCompile(`^# at least ([0-9]{1,6}) messages$`)

// title matches the first line of a script that the probe has written.
var title = regexp.MustCompile(`\A# ([a-z -]+?) on `)

// Known is a script whose failure the user expects.
type Known struct {
	Failure
	File, Text string
}

// LoadKnown reads the scripts that each name selects. It leaves out those that describe no failure.
func LoadKnown(names []string) (known []*Known, err error) {
	for _, name := range names {
		sources, _, err := source.Find(name)
		if err != nil {
			return nil, fmt.Errorf("--known: %w", err)
		}
		for _, s := range sources {
			if k := readComments(&s); k != nil {
				known = append(known, k)
			}
		}
	}
	return known, nil
}

func readComments(s *source.Script) *Known {
	k := &Known{File: s.File, Text: s.Text}
	k.Script, k.covers.steps, k.covers.settings = s.WithoutOwnSteps(), map[int][]string{}, map[string][]string{}
	// A title alone may name only the first sign of the harm.
	if match := title.FindStringSubmatch(s.Text); match != nil && (&broker.Violation{Class: broker.Class(match[1])}).Promise() != "" {
		k.Classes = []broker.Class{broker.Class(match[1]).Harm()}
	}
	for i, line := range textfile.Lines(s.Text) {
		line = strings.TrimSpace(line)
		rest := func(prefix string) string { return strings.TrimPrefix(line, prefix) }
		switch statement, others, replaceable := strings.Cut(line, alternatives); {
		case line == Undecided:
			return nil
		case line == fuseOnly:
			k.Disk = FUSEOnly
		case strings.HasPrefix(line, onlyWith):
			k.covers.onlyWith = rest(onlyWith)
		case strings.HasPrefix(line, since) && release.MatchString(rest(since)):
			k.covers.since = rest(since)
		case strings.HasPrefix(line, fixed):
			k.covers.fixed = rest(fixed)
		case fewestMessages.MatchString(line):
			k.covers.messages, _ = strconv.Atoi(fewestMessages.FindStringSubmatch(line)[1]) // the pattern rules out an error
		case strings.HasPrefix(line, reads):
			k.Reads = append(list(rest(reads)), "") // the line cannot name a violation that no reply shows
		case strings.HasPrefix(line, breaks):
			k.Classes = nil
			for _, name := range list(rest(breaks)) {
				k.Classes = append(k.Classes, broker.Class(strings.TrimPrefix(name, unclassified)))
			}
		case replaceable && strings.HasPrefix(statement, "set "):
			name, _, _ := strings.Cut(strings.TrimSpace(strings.TrimPrefix(statement, "set ")), "=")
			k.covers.settings[name] = list(others)
		case replaceable:
			k.covers.steps[i+1] = list(others)
			k.covers.furtherRemovals = k.covers.furtherRemovals || slices.Contains(list(others), anyRemovals)
		}
	}
	if len(k.Reads) > 0 && slices.Contains(k.Classes, broker.RetriedTwice) {
		k.Reads = append(k.Reads, "append") // earlier releases blamed a later read for this violation
	}
	return k
}

// list returns the items of a list with commas.
func list(text string) (items []string) {
	for item := range strings.SplitSeq(text, ",") {
		items = append(items, strings.TrimSpace(item))
	}
	return items
}

// unclassified stands for the empty class in a comment.
const unclassified = "a violation"

// Comments returns the comments that begin the file of a failure's script.
func Comments(f *Failure, r *result.Reproduction) string {
	var names []string
	for _, c := range f.Classes {
		names = append(names, cmp.Or(string(c), unclassified))
	}
	text := fmt.Sprintf("# %s on %s: %d of %d replays\n%s%s\n", names[0], excerpt.Message(f.Version), r.Reproduced, r.Replays, breaks, strings.Join(names, ", "))
	if named := slices.DeleteFunc(slices.Clone(f.Reads), func(read string) bool { return read == "" }); len(named) > 0 {
		text += reads + strings.Join(named, ", ") + "\n"
	}
	if f.Disk == FUSEOnly {
		text += fuseOnly + "\n"
	}
	return text
}

// MayBeKnown reports whether shrinking a failure could lead to a known script.
func MayBeKnown(known []*Known, f *Failure) bool {
	return slices.ContainsFunc(known, func(k *Known) bool { return k.mayExplain(f) })
}

// Recognize returns the known scripts that are the same bug as a shrunk failure.
func Recognize(known []*Known, f *Failure) (same []*Known) {
	for _, k := range known {
		if Compare(&k.Failure, f) == Same {
			same = append(same, k)
		}
	}
	return same
}

// Suggests reports whether the script has the harm, the faults and the settings of a failure. That excuses nothing.
func (k *Known) Suggests(f *Failure) bool {
	return k.mayExplain(f) && slices.Equal(k.needs(), f.needs())
}

// SharesRace reports whether the script races the same two kinds of request as a failure, and has its harm or a sign
// of that. This excuses nothing.
func (k *Known) SharesRace(f *Failure) bool {
	harmed := slices.ContainsFunc(k.Classes, func(c broker.Class) bool {
		return c.Harm() == f.Harm() || FollowsFrom(f.Harm(), c) || FollowsFrom(c, f.Harm())
	})
	return harmed && k.Target == f.Target && k.covers.hasVersion(f.Version) && f.RacingPair() != nil && slices.Equal(k.RacingPair(), f.RacingPair())
}

// FixedIn returns the release that has fixed the bug, or "".
func (k *Known) FixedIn() string { return k.covers.fixed }
