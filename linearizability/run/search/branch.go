package search

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"purgelab/impl/sim"
	"purgelab/linearizability/run/faults"
)

// Branch is a point at which a run leaves its earlier course. Its text is MS:REPLICA:CUE:DRAW, where CUE may be empty.
type Branch struct {
	faults.Moment
	// Draw seeds the choice of what happens there.
	Draw uint32
}

func (b Branch) String() string { return fmt.Sprintf("%d:%d:%s:%d", b.At, b.Replica, b.When, b.Draw) }

// maxTime is the latest time of a branch in milliseconds, which is the limit of a trace.
const maxTime = 1<<31 - 1

// Parse reads a comma-separated list of branches for a cluster of n replicas.
func Parse(text string, n int) (list []Branch, err error) {
	if text == "" {
		return nil, nil
	}
	for word := range strings.SplitSeq(text, ",") {
		b, err := parseBranch(word, n)
		if err == nil && len(list) > 0 && b.At < list[len(list)-1].At {
			err = fmt.Errorf("it precedes the branch at %d ms", list[len(list)-1].At)
		}
		if err != nil {
			return nil, fmt.Errorf("branch %.60q: %w", word, err)
		}
		list = append(list, b)
	}
	return list, nil
}

func parseBranch(word string, n int) (b Branch, err error) {
	fields := strings.Split(word, ":")
	if len(fields) != 4 {
		return b, fmt.Errorf("expected MS:REPLICA:CUE:DRAW, as in 427:%d:CommitInstall:9051", n)
	}
	b.At, err = strconv.ParseInt(fields[0], 10, 64)
	if err != nil || b.At < 0 || b.At > maxTime {
		return b, fmt.Errorf("expected a time from 0 to %d ms", maxTime)
	}
	b.Replica, err = strconv.Atoi(fields[1])
	if err != nil || b.Replica < 1 || b.Replica > n {
		return b, fmt.Errorf("expected a replica from 1 to %d", n)
	}
	b.When = sim.Cue(fields[2])
	if b.When != "" && !slices.Contains(sim.Cues(), b.When) {
		return b, fmt.Errorf("expected no cue, or one of %v", sim.Cues())
	}
	draw, err := strconv.ParseUint(fields[3], 10, 32)
	if err != nil {
		return b, fmt.Errorf("expected a draw from 0 to %d", uint32(1<<32-1))
	}
	b.Draw = uint32(draw)
	return b, nil
}

// Recipe determines a run, together with the settings of the search.
type Recipe struct {
	Seed uint64 `json:"seed"`
	// Branches is the text of its branches, and empty for an independent seed.
	Branches string `json:"branches,omitempty"`
}

// times returns the text and the time of each branch.
func (r Recipe) times() (words []string, times []int64) {
	words = strings.FieldsFunc(r.Branches, func(c rune) bool { return c == ',' })
	for _, word := range words {
		ms, _, _ := strings.Cut(word, ":")
		at, _ := strconv.ParseInt(ms, 10, 64) // Parse rejects the run if this fails
		times = append(times, at)
	}
	return words, times
}

// Since returns the time in milliseconds before which the run repeats the one from which it has branched.
func (r Recipe) Since() int64 {
	_, times := r.times()
	return slices.Max(append(times, 0))
}

// with returns the recipe that follows r up to the branch b.
func (r Recipe) with(b Branch) Recipe {
	words, times := r.times()
	earlier, _ := slices.BinarySearch(times, b.At+1)
	if b.At == 0 && b.When == "" { // it replaces the whole plan
		earlier = 0
	}
	return Recipe{r.Seed, strings.Join(append(words[:earlier], b.String()), ",")}
}
