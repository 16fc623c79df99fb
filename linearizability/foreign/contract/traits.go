package contract

import "purgelab/model/broker"

// RestartsOffsets reports whether a purge restarts the offsets at 0.
func (c Contract) RestartsOffsets() bool { return c.base.Restarts }

// HasCommits reports whether consumers commit offsets, so that NextOffsetCommits applies.
func (c Contract) HasCommits() bool { return c.base.Kind == broker.Log }

// HasOpaquePositions reports whether positions are opaque IDs instead of numeric offsets.
func (c Contract) HasOpaquePositions() bool { return c.base.Opaque }

// AllowsLatePurges reports whether a purge may apply after its acknowledgement.
func (c Contract) AllowsLatePurges() bool { return c.weakenedRules().AcceptedPurges }

// AllowsLateReads reports whether a read may miss an acknowledged write for a while.
func (c Contract) AllowsLateReads() bool {
	r := c.weakenedRules()
	return r.ShortPolls || r.StaleReads || r.LaggingConsumers
}

// AllowsRetention reports whether the broker may remove any of the oldest messages without a request.
func (c Contract) AllowsRetention() bool { return c.weakenedRules().Retention }

// weakenedRules returns the contract's rules without the guarantees that its allowances waive.
func (c *Contract) weakenedRules() broker.Rules { return c.base.With(true, c.allowances()...) }

// SequentialRules returns the rules of the contract's model for one client of a broker that has no
// delay: no guarantee is waived, every purge applies before its reply, and positions are consecutive
// numbers. Of the topic's limits, only those on the number of messages apply.
func (c Contract) SequentialRules() broker.Rules {
	r := c.base
	r.AcceptedPurges, r.LateDeletions, r.SplitAutoCommit, r.Opaque, r.Holes = false, false, false, false, false
	r.NextOffsetCommits = c.NextOffsetCommits
	r.Limits = broker.Limits{Messages: int64(c.Limits.Messages), PerSubject: int(c.Limits.PerSubject)}
	return r
}

// AllowsStaleReads reports whether a read that is not a consumer's may show an earlier state.
func (c Contract) AllowsStaleReads() bool { return c.weakenedRules().StaleReads }

// AllowsShortPolls reports whether a poll may return fewer messages than are available.
func (c Contract) AllowsShortPolls() bool { return c.weakenedRules().ShortPolls }

// AllowsLaggingConsumers reports whether a consumer may not yet have seen an append or a purge.
func (c Contract) AllowsLaggingConsumers() bool { return c.weakenedRules().LaggingConsumers }
