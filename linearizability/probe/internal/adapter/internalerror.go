package adapter

import (
	"fmt"
	"runtime/debug"

	"purgelab/model/undecided"
)

// InternalError is a panic of the probe's own code, or of a client library.
type InternalError struct {
	Cause string
	Stack []byte
}

func (e *InternalError) Error() string { return "internal error of purgelab: " + e.Cause }

// Unwrap names the reason for which the probe is undecided.
func (e *InternalError) Unwrap() error { return undecided.InternalError.Because("%s", e.Error()) }

// Guard calls f, and returns an InternalError if f panics. One probe's panic then cannot end a sweep,
// or leave a topic on a user's broker.
func Guard(f func() error) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = &InternalError{fmt.Sprint(cause), debug.Stack()}
		}
	}()
	return f()
}
