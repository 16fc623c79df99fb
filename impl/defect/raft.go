package defect

// Rules of raft that a purge relies on. The library has no switch for them: they are undone
// in the messages that it takes and gives.
const (
	// AnyoneLeads: a vote is given whatever the log of the candidate ends with.
	AnyoneLeads Set = iota + 110
	// NoFirstEntry: nobody gets the entry with which a leader begins its term before a
	// client's follows, so what the leader was left is not committed until then.
	NoFirstEntry
)

func init() {
	names["anyone-leads"] = AnyoneLeads
	names["no-first-entry"] = NoFirstEntry
}
