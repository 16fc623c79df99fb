package history

import (
	"fmt"

	"purgelab/internal/excerpt"
)

// ParseError gives the location and the cause of an error in a history.
type ParseError struct {
	File   string // as given to Operations
	Line   int    // from 1
	Column int    // in bytes, from 1; 0 for the whole line
	Err    error
}

func (e *ParseError) Error() string {
	file, cause := excerpt.Escape(e.File), excerpt.Message(fmt.Sprint(e.Err))
	if e.Column == 0 {
		return fmt.Sprintf("%s:%d: %s", file, e.Line, cause)
	}
	return fmt.Sprintf("%s:%d:%d: %s", file, e.Line, e.Column, cause)
}

func (e *ParseError) Unwrap() error { return e.Err }
