package model

import (
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// omittedFields detects the optional fields that a history's replies never include. The first result
// is true if the replies give log positions only as offsets, without an incarnation or a generation.
// The second is true if no reply has a timestamp.
func omittedFields(ops []*operation.Op) (bare, untimed bool) {
	untimed = true
	positioned, tagged := false, false
	for i := 0; i < len(ops) && (untimed || !tagged); i++ {
		o := ops[i]
		if !answered(o) || o.Partial() {
			continue
		}
		kind, a := op.KindNamed(o.F), o.ReplicaReply(nil)
		positions := a.Code.HasBounds() || kind == op.NewIncarnation
		if !positions {
			untimed = untimed && a.Timestamp == 0 && !slices.ContainsFunc(a.Records, func(m op.Record) bool { return m.Timestamp != 0 })
			positions = kind.HasPosition(a.Code, a.Found)
		}
		positioned = positioned || positions
		tagged = tagged || positions && a.Position.Incarnation != 0
	}
	return positioned && !tagged, untimed
}
