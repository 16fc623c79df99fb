package broker

// Entry is a line of a certificate, the file that lists a linearization. model.Placed describes the
// fields.
type Entry struct {
	Open  int64
	Index int32
	Kind  EntryKind
}

// EntryKind says what one element of a linearization does: it executes an operation, executes a duplicate
// of its request, or rolls the log back after data loss. The values equal those of model.As.
type EntryKind uint8

const (
	Itself EntryKind = iota
	Again
	Cut
)
