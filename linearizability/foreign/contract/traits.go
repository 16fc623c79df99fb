package contract

import "purgelab/model/broker"

// RestartsOffsets reports whether a purge restarts the offsets at 0.
func (c Contract) RestartsOffsets() bool { return c.base.Restarts }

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
