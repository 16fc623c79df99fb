package faults

// Together returns a copy of the fault schedule in which every power loss hits all n machines at
// once. It removes the other power losses, and the disk faults, which could stop or reboot a single
// machine. The second result is an upper bound on the number of power losses in the copy.
func (p *Plan) Together(n int) (kept *Plan, losses int) {
	kept = &Plan{Network: p.Network}
	for _, f := range p.Faults {
		switch f.Kind {
		case Partition, Isolate, Storm, RepeatMessages, SpoilTransfer, SlowDisk, ProcessCrash, StopRequests, PurgeNext, Reseed:
		case PowerLoss:
			if !f.hitsAll(n) {
				continue
			}
			losses++
		case CrashAt, CrashAmid:
			if f.Power && (!f.hitsAll(n) || f.Again > 0) {
				continue
			}
			if f.Power {
				losses++
			}
		default:
			continue
		}
		kept.Faults = append(kept.Faults, f)
	}
	return kept, losses
}

// hitsAll reports whether a fault hits all n replicas.
func (f *Fault) hitsAll(n int) bool {
	seen := map[int]bool{}
	for _, id := range f.Replicas {
		if id > 0 {
			seen[id] = true
		}
	}
	return len(seen) == n
}
