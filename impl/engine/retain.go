package engine

// Retainer is a Remote engine that can be told to keep the obsolete logs in its store. A replica
// that has not joined its Raft group yet needs that: its old data directory may only be missing for
// now, and the logs that belong to it may be the last copy of the data.
type Retainer interface {
	// Retain must be up to date whenever a call finishes.
	Retain(all bool)
}
