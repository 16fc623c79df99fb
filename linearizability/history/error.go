package history

import (
	"errors"
	"fmt"

	"purgelab/linearizability/foreign/form"
	"purgelab/model/excerpt"
)

// ParseError gives the location and the cause of an error in a history.
type ParseError struct {
	File   string // as given to Parse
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

// located converts an error of the JSON reader into a *ParseError. It returns any other unchanged.
func located(file string, err error) error {
	if cause, ok := errors.AsType[*form.Error](err); ok {
		return &ParseError{file, cause.Line, cause.Column, cause.Err}
	}
	return err
}
