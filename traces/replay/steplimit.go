package replay

// stepLimit bounds the steps of one job of a replica with the given number of ops, so that a defect cannot make a replay
// endless. A step may handle a single file, and each op may have left several.
func stepLimit(ops int) int {
	const fixedSteps, stepsPerOp = 32, 4
	return fixedSteps + stepsPerOp*ops
}

func (d *driver) stepLimit() int { return stepLimit(len(d.log)) }

func (g *group) stepLimit() int {
	var ops int
	for _, m := range g.members {
		if m != nil && m.Replica != nil {
			ops = max(ops, int(m.Replica.View().Last))
		}
	}
	return stepLimit(ops)
}
