package broker

import "purgelab/model/op"

// EmptyBeyondEnd is the allowance that sets Rules.AwaitsOffsets.
//
// Deprecated: Use AwaitsOffsets.
const EmptyBeyondEnd = AwaitsOffsets

// withDeprecated returns r with each deprecated field carried over to its replacement.
func (r Rules) withDeprecated() Rules {
	r.AwaitsReplication = r.AwaitsReplication || r.EmptyAboveEnd
	r.UnboundedPolls = r.UnboundedPolls || r.EmptyBeyondEnd
	return r
}

// Unreturned returns a message that was acknowledged after a time and that poll i asks for, although no poll returned it
// and no request may have removed it. It reports whether there is one.
//
// Deprecated: Use AwaitedBy.
func (p *Partition) Unreturned(i int32, after int64) (op.Payload, bool) {
	if m := p.unreturned([]int32{i}, func(m *message) bool { return m.stored > after }); m != nil {
		return m.payload, true
	}
	return "", false
}
