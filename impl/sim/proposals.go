package sim

// dropper is a replica that can be made to drop its Raft proposals, as an injected fault.
type dropper interface{ DropProposals(dropped func()) }

// DropProposals makes the running replicas of a machine drop their proposals until mend is
// called or they restart. It calls hit for each dropped proposal.
func (f *Faults) DropProposals(id int, hit func()) (mend func()) {
	var list []dropper
	for h := range f.machines[id].members {
		if m, ok := f.machines[id].members[h].Replica.(dropper); ok {
			m.DropProposals(func() {
				f.Effects.Dropped++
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
