// Package corrupt defines the error for corrupt data on disk. A replica that gets it stops
// serving and does not attempt a repair.
package corrupt

import (
	"errors"
	"fmt"
)

// ErrCorrupt matches every *Error under errors.Is.
var ErrCorrupt = errors.New("corrupt")

// Error describes corrupt data on disk: its file and byte offset, the expected value and the value
// found.
type Error struct {
	File   string
	Offset int64  // of the field or frame in the file
	What   string // the name of the value that Want and Got describe
	Want   any
	Got    any
}

func (e *Error) Error() string {
	return fmt.Sprintf("corrupt: %s at byte %d: %s: want %v, got %v", e.File, e.Offset, e.What, e.Want, e.Got)
}

// Is makes errors.Is(err, ErrCorrupt) true.
func (e *Error) Is(target error) bool { return target == ErrCorrupt }

// Span is a byte range [From, To) of a file whose contents are known to be fsynced. Damage in it
// cannot be a torn write, so a replica must detect it as corruption.
type Span struct {
	File     string
	From, To int64
	Of       Kind
}

// Kind says what type of data a byte range of a file (a Span) holds, such as bookmarks.
type Kind string

// The kinds of data in a Span.
const (
	Journal   Kind = "journal"
	Messages  Kind = "messages"
	Bookmarks Kind = "bookmarks"
	Record    Kind = "record"
)
