package smt

import (
	"errors"
	"fmt"

	"purgelab/traces/tlc/internal/sany"
)

// ErrUnsupported marks a module that is outside the supported part of TLA+.
var ErrUnsupported = errors.New("cannot be translated")

// refusal is the panic value that aborts the translation from TLA+ to SMT formulas, for example at
// an unsupported operator. Translate recovers it and returns an error.
type refusal struct {
	line   int
	reason string
}

func refuse(format string, args ...any) { panic(refusal{reason: fmt.Sprintf(format, args...)}) }

// locate adds the line number of expression e to a translation error that has none yet. Such errors
// are panics of type refusal, so locate must be deferred.
func locate(e *sany.Expr) {
	switch r := recover().(type) {
	case nil:
	case refusal:
		if r.line == 0 {
			r.line = e.Line
		}
		panic(r)
	default:
		panic(r)
	}
}

func recoverRefusal(err *error) {
	switch r := recover().(type) {
	case nil:
	case refusal:
		if r.line > 0 {
			r.reason = fmt.Sprintf("line %d: %s", r.line, r.reason)
		}
		*err = fmt.Errorf("%w: %s", ErrUnsupported, r.reason)
	default:
		panic(r)
	}
}
