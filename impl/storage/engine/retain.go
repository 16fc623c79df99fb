package engine

// Retainer is a database-backed Engine that can be told not to drop the logs in its database that
// look obsolete. A replica asks for that until it has joined its Raft group: such logs may belong
// to a data directory that is only temporarily missing, and may be the last copy of the data.
type Retainer interface {
	// Retain sets whether all logs are kept. The setting must be up to date whenever a store call
	// finishes.
	Retain(all bool)
}
