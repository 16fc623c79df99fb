package triage

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"purgelab/linearizability/probe/internal/script"
)

// The alternatives of a step that are no kind of step. With anyRemovals, the script may have further removals.
const anyRemoval, anyRemovals = "any removal", "any removals"

// coverage says which failures a known script stands for, besides its own. The zero value adds and restricts nothing.
type coverage struct {
	// steps holds the kinds of step that may take the place of the step on each line, and settings the settings
	// that may take the place of each setting.
	steps           map[int][]string
	settings        map[string][]string
	furtherRemovals bool
	// messages is the least number of messages that a failure must append.
	messages int

	// The broker's version must contain the text onlyWith. It must be the release since or a later one, and precede fixed.
	onlyWith, since, fixed string
}

// replaces reports whether a step of a failure, which has the given kind, may take the place of the known step.
func (c *coverage) replaces(known, step *script.Step, kind string) bool {
	return kind != "" && slices.ContainsFunc(c.steps[known.Line], func(other string) bool {
		return other == kind || other == step.Kind() && !step.Races && !step.AtCall() || (other == anyRemoval || other == anyRemovals) && step.Removes()
	})
}

// hasVersion reports whether a broker's release has the known bug. A release that cannot be compared does not.
func (c *coverage) hasVersion(version string) bool {
	if order, ok := compareReleases(version, c.since); c.since != "" && (!ok || order < 0) {
		return false
	}
	if order, ok := compareReleases(version, c.fixed); c.fixed != "" && (!ok || order >= 0) {
		return false
	}
	return strings.Contains(version, c.onlyWith)
}

// release matches a product's name and its dotted version number.
var release = regexp.MustCompile(`^(.*?)\s*v?([0-9]+(?:\.[0-9]+)+)`)

// compareReleases orders two versions by their numbers. It ignores a suffix, so a release candidate counts as its
// release. It returns false unless both have a number and, if the second names a product, name the same.
func compareReleases(version, bound string) (order int, ok bool) {
	a, b := release.FindStringSubmatch(version), release.FindStringSubmatch(bound)
	if a == nil || b == nil || b[1] != "" && a[1] != b[1] {
		return 0, false
	}
	numbers := func(dotted string) (all []int) {
		for part := range strings.SplitSeq(dotted, ".") {
			n, _ := strconv.Atoi(part) // an overflow gives the largest number
			all = append(all, n)
		}
		return all
	}
	return slices.Compare(numbers(a[2]), numbers(b[2])), true
}
