package operation

import "strings"

// Conditions tells the checker when faults began and ended around one operation. A history records
// three types of event for this:
//   - a fault begins;
//   - "settled": all faults are healed;
//   - "fence": earlier requests can no longer take effect.
//
// Each time is the logical time of such an event, or Never if there is none. Logical time
// numbers the calls and returns in order. An event at time t follows the call or return at t.
type Conditions struct {
	// Settled is the settled event whose period contains the whole operation.
	Settled int64
	// Fence is the first fence of an operation of unknown outcome. The request took effect
	// before it, or never.
	Fence int64
	// NextSettled is the first settled event after the reply or the fence of a purge, a deletion or
	// the end of a transaction. A broker that applies such a request late has applied it by then.
	NextSettled int64
	// Fault is the first fault after the latest settled event before a nak, a consumer's
	// poll or an append with a DedupID. It may precede that request.
	Fault int64
	// Allow holds the allowances that the history declares for the operation's topic, sorted and separated by spaces.
	Allow string
}

// Allowances returns the names in c.Allow.
func (c Conditions) Allowances() []string { return strings.Fields(c.Allow) }

// Under returns when the nearest faults began and were healed, relative to the operation. The
// checker needs these times, because a broker may be allowed to lag until all faults are healed.
func (o *Op) Under() Conditions {
	if o.Conditions == nil {
		return Conditions{Settled: Never, Fence: Never, NextSettled: Never, Fault: Never}
	}
	return *o.Conditions
}

// Settled reports whether the operation ran while all faults were healed and the broker had caught up.
func (o *Op) Settled() bool { return o.Conditions != nil && o.Conditions.Settled != Never }
