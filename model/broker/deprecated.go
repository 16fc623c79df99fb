package broker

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
