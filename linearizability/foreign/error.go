package foreign

import (
	"fmt"

	"purgelab/internal/excerpt"
)

// Error says why a history cannot be read, and where.
type Error struct {
	File         string
	Line, Column int // from 1; columns count bytes
	Err          error
}

func (e *Error) Error() string {
	return fmt.Sprintf("%s:%d:%d: %s", excerpt.Escape(e.File), e.Line, e.Column, excerpt.Message(fmt.Sprint(e.Err)))
}

func (e *Error) Unwrap() error { return e.Err }
