package engine

// Retainer is a Remote engine that can retain the logs in its store that look obsolete.
// A replica uses that until it has joined its Raft group. Such logs may belong to a data directory
// that is only temporarily missing, and they may be the last copy of the data.
type Retainer interface {
	// Retain must be up to date whenever a call finishes.
	Retain(all bool)
}
