package faults

import (
	"math/rand/v2"

	"purgelab/impl/vfs/faultfs"
)

// ForgetNames makes about half of the directory fsync failures in a fault schedule more severe.
// After such a failure, the unsynced directory entries stay visible but never become durable. Pass
// a separate random generator, so that the other faults do not change.
func (p *Plan) ForgetNames(r *rand.Rand) {
	for i := range p.Faults {
		f := &p.Faults[i]
		if f.Kind != DiskFault {
			continue
		}
		if rule := mustParse(f.Rule); rule.Op == "syncdir" && rule.Action == faultfs.FailBefore && r.IntN(2) == 0 {
			rule.Action = faultfs.NamesForget
			f.Rule = rule.String()
		}
	}
}
