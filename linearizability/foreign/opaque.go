package foreign

import (
	"slices"

	"purgelab/linearizability/internal/fields"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// OpaqueContract is the name of the checking rules for Redis streams, whose message positions are
// arbitrary text rather than offsets. If a history's header selects these rules, a quoted position
// stays text even if it looks like a number, so "007" keeps its zeros.
const OpaqueContract = "redis"

// splitOpaqueRecords resolves an ambiguity in the polled records of a CSV history. The text a=b may
// be a whole payload, or the payload b at position a. If the history uses non-numeric positions
// anywhere, such as Redis stream IDs, splitOpaqueRecords splits such records into those two parts.
func splitOpaqueRecords(ops []operation.Op) {
	opaque := func(p *operation.Position) bool { return p != nil && p.Opaque() }
	if !slices.ContainsFunc(ops, func(o operation.Op) bool { return opaque(o.Answer.Position) || opaque(o.Ask.At) }) {
		return
	}
	for i := range ops {
		for k, r := range ops[i].Answer.Records {
			if at, payload, ok := fields.CutRecord(string(r.Payload)); r.At == nil && ok && fields.IsOpaque(at) {
				ops[i].Answer.Records[k] = operation.Record{At: operation.OpaqueAt(at), Payload: op.Payload(payload)}
			}
		}
	}
}
