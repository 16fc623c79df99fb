package replay

import (
	"fmt"
	"reflect"
	"runtime"
	"strings"

	"purgelab/traces/behaviours"
)

// MisreadError reports an action that is unknown or has malformed parameters or state.
type MisreadError struct {
	Behaviour, Act int // Act is counted from 0, which is Init
	Line           int // the line number in the file
	Action         string
	Err            error
}

func (e *MisreadError) Error() string {
	return oneLine(fmt.Sprintf("behaviour %d, action %d (%s): %v", e.Behaviour, e.Act, e.Action, e.Err))
}

func (e *MisreadError) Unwrap() error { return e.Err }

// each calls act(i) for each step i of b, an execution of the TLA+ specification. It stops when act
// returns an error or a mismatch between replica and specification. It returns that result, annotated
// with the step's position in b.
func each(b *behaviours.Behaviour, act func(i int) (*Difference, error)) (*Difference, error) {
	for i := range b.Acts {
		a := &b.Acts[i]
		diff, err := caught(a, func() (*Difference, error) { return act(i) })
		if err != nil {
			return nil, &MisreadError{b.Number, i, b.LineOf(i), string(a.Action), err}
		}
		if diff != nil {
			diff.Behaviour, diff.Act, diff.Action = b.Number, i, string(a.Action)
			return diff, nil
		}
	}
	return nil, nil
}

// caught calls act and recovers from any panic. A panic in the replica's code is returned as a
// Difference. A panic in this package is returned as an error about a malformed behaviour, because
// replay does not check beforehand that every number in the file is in range.
func caught(a *behaviours.Act, act func() (*Difference, error)) (diff *Difference, err error) {
	defer func() {
		if p := recover(); p != nil {
			text := strings.TrimPrefix(fmt.Sprint(p), "runtime error: ")
			if diff, err = nil, fmt.Errorf("malformed action: %s", text); !raisedHere() {
				diff, err = &Difference{Field: "action", Want: string(a.Action), Got: "panic: " + text}, nil
			}
		}
	}()
	return act()
}

var here = reflect.TypeFor[Difference]().PkgPath() + "."

// raisedHere reports whether the panic that is being recovered was raised in this package.
func raisedHere() bool {
	pc := make([]uintptr, 32)
	frames := runtime.CallersFrames(pc[:runtime.Callers(3, pc)])
	for f, more := frames.Next(); more; f, more = frames.Next() {
		if !strings.HasPrefix(f.Function, "runtime.") {
			return strings.HasPrefix(f.Function, here)
		}
	}
	return false
}
