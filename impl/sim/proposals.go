package sim

// dropper is a replica that can be made to drop its Raft proposals, as an injected fault.
type dropper interface{ DropProposals(dropped func()) }

// DropProposals makes the running replicas of a machine drop their proposals until mend is
// called or they restart. It calls hit for each dropped proposal.
func (c *Cluster) DropProposals(id int, hit func()) (mend func()) {
	var list []dropper
	for h := range c.machines[id].members {
		if m, ok := c.machines[id].members[h].Replica.(dropper); ok {
			m.DropProposals(func() {
				c.Effects.Dropped++
				hit()
			})
			list = append(list, m)
		}
	}
	return func() {
		for _, m := range list {
			m.DropProposals(nil)
		}
	}
}
