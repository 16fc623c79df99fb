package faults

import (
	"math/rand/v2"
	"slices"
)

// Kinds returns the kinds of fault that a class generates for a cluster of n replicas, in the order
// of the package variable Kinds. It finds them by generating sample plans, so there is no separate
// list to keep up to date.
func (c Class) Kinds(n int) []Kind {
	seen := map[Kind]bool{}
	plans, span := uint64(40), int64(20_000)
	if c == Aimed || c == Rare { // each of their plans has only a few of many kinds
		plans, span = 400, 2000
	}
	for seed := range plans {
		p, err := Draw(c, n, span, rand.New(rand.NewPCG(seed, 0)))
		if err != nil {
			return nil
		}
		p.LoseMemory(c, n, span, rand.New(rand.NewPCG(seed, 1)))
		p.LoseBases(c, span, rand.New(rand.NewPCG(seed, 4)))
		p.LoseProposals(c, n, span, rand.New(rand.NewPCG(seed, 2)))
		p.SpoilTransfers(c, span, rand.New(rand.NewPCG(seed, 3)))
		p.addKinds(seen)
	}
	return slices.DeleteFunc(slices.Clone(Kinds), func(k Kind) bool { return !seen[k] })
}

// Kinds lists the kinds of fault in the plan, in the order of the package variable Kinds.
func (p *Plan) Kinds() []Kind {
	seen := map[Kind]bool{}
	p.addKinds(seen)
	return slices.DeleteFunc(slices.Clone(Kinds), func(k Kind) bool { return !seen[k] })
}

// addKinds adds the plan's kinds of fault to seen. If the plan's network loses, duplicates or
// delays messages for the whole run, it also adds Storm, the kind that does so for a limited time.
func (p *Plan) addKinds(seen map[Kind]bool) {
	for i := range p.Faults {
		seen[p.Faults[i].Kind] = true
	}
	if w := &p.Network; w.Loss > 0 || w.Duplicate > 0 || w.Slow > 0 {
		seen[Storm] = true
	}
}
