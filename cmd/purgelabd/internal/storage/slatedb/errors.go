package slatedb

import "errors"

// Kind is SlateDB's classification of an error.
type Kind int

// The kinds of SlateDB errors, numbered as in the native library's error enum. Only Fenced is not in
// that enum: it stands for a Closed error whose reason is that another writer opened the database.
const (
	Transaction Kind = iota + 1
	Closed
	Unavailable
	Invalid
	Data // corrupt or missing data
	Internal
	Fenced
)

// Error is an error that the library returned.
type Error struct {
	Kind    Kind
	Message string
}

func (e *Error) Error() string { return "slatedb: " + e.Message }

// KindOf returns the kind of the Error in err's chain, or 0 if there is none.
func KindOf(err error) Kind {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Kind
	}
	return 0
}

// reasonFenced is the value of SlateDB's enum CloseReason which says that another writer opened the
// database.
const reasonFenced = 2

func decodeError(d decoder) error {
	kind := Kind(d.int())
	if kind == Closed && d.int() == reasonFenced {
		kind = Fenced
	}
	return &Error{Kind: kind, Message: string(d.bytes())}
}
