package model

import (
	"slices"

	"purgelab/model/op"
)

// omittedFields detects the optional fields that a history's replies never include. The first result
// is true if the replies give log positions only as offsets, without an incarnation or a generation.
// The second is true if no reply has a timestamp.
func omittedFields(ops []Operation) (bare, untimed bool) {
	untimed = true
	positioned, tagged := false, false
	for i := 0; i < len(ops) && (untimed || !tagged); i++ {
		r, a := ops[i].Request, ops[i].Reply
		if a == nil || ops[i].Partial {
			continue
		}
		positions := a.Code.HasBounds() || r.Kind == op.NewIncarnation
		if !positions {
			untimed = untimed && a.Timestamp == 0 && !slices.ContainsFunc(a.Records, func(m op.Record) bool { return m.Timestamp != 0 })
			if a.Code == op.OK || a.Code == op.Gone {
				switch r.Kind {
				case op.Append, op.Poll, op.DeleteRecords, op.Purge:
					positions = true
				case op.GetBookmark, op.ListOffsets:
					positions = a.Found
				}
			}
		}
		positioned = positioned || positions
		tagged = tagged || positions && a.Position.Incarnation != 0
	}
	return positioned && !tagged, untimed
}
