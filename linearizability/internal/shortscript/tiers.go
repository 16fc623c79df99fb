package shortscript

import "slices"

// TierCount is the number of lists that Tiers returns.
const TierCount = int(details) + 1

// Tiers sorts the novel scripts of 2 to n steps by what they add. The scripts of the first tier together
// show every coarse trait, those of the second the remaining medium ones, and those of the third the fine
// ones. The last tier adds nothing that is not shown by a longer script. Within a tier, each script is the
// one that adds most to those before it, so any beginning of the order is a varied sample.
func (s *Space) Tiers(n int) [][]*Script {
	if s.tiers[n] != nil {
		return s.tiers[n]
	}
	c := cover{ids: map[trait]int{}}
	for length := 2; length <= n; length++ {
		for _, script := range s.Novel(length) {
			c.add(script)
		}
	}
	tiers := make([][]*Script, TierCount)
	for d := range details {
		for script := c.takeBest(d); script != nil; script = c.takeBest(d) {
			tiers[d] = append(tiers[d], script)
		}
	}
	for _, rest := range c.candidates {
		tiers[details] = append(tiers[details], rest.Script)
	}
	s.tiers[n] = tiers
	return tiers
}

// cover is the state of a greedy search for a few scripts that have all traits.
type cover struct {
	candidates []candidate // shortest first
	// ids numbers the traits, and covered says which of them the chosen scripts have.
	ids     map[trait]int
	covered []bool
}

type candidate struct {
	*Script
	ids [details][]int
}

func (c *cover) add(script *Script) {
	next := candidate{Script: script}
	for _, t := range script.visibleTraits() {
		id, known := c.ids[t]
		if !known {
			id = len(c.covered)
			c.ids[t], c.covered = id, append(c.covered, false)
		}
		if !slices.Contains(next.ids[t.detail], id) {
			next.ids[t.detail] = append(next.ids[t.detail], id)
		}
	}
	c.candidates = append(c.candidates, next)
}

// takeBest removes and returns the script with the most uncovered traits of the given detail. Finer traits
// break ties. It returns nil if no script has such a trait.
func (c *cover) takeBest(wanted detail) *Script {
	best, most := -1, [details]int{}
	for i := range c.candidates {
		var gain [details]int
		for d, ids := range c.candidates[i].ids {
			for _, id := range ids {
				if !c.covered[id] {
					gain[d]++
				}
			}
		}
		if gain[wanted] > 0 && slices.Compare(gain[:], most[:]) > 0 {
			best, most = i, gain
		}
	}
	if best < 0 {
		return nil
	}
	chosen := c.candidates[best]
	for _, id := range slices.Concat(chosen.ids[:]...) {
		c.covered[id] = true
	}
	c.candidates = slices.Delete(c.candidates, best, best+1)
	return chosen.Script
}
