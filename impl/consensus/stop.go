package consensus

import (
	"fmt"
	"runtime/debug"

	"purgelab/impl/internal/panicsite"
)

// ErrPanic means that an invariant of raft or of this package was broken, by a bug or by a disk
// that lost fsynced data.
type ErrPanic struct {
	Value any
	Stack []byte
	Where string // the innermost frames of Stack
}

func newErrPanic(v any) *ErrPanic {
	return &ErrPanic{Value: v, Stack: debug.Stack(), Where: panicsite.Describe()}
}

func (e *ErrPanic) Error() string {
	if e.Where == "" {
		return fmt.Sprintf("consensus: panic: %v", e.Value)
	}
	return fmt.Sprintf("consensus: panic: %v at %s", e.Value, e.Where)
}

// Recovered converts v, a value recovered from a panic, into an error. With a node, it lets
// Node.Recovered classify the panic. n may be nil, and the result is then an *ErrPanic with v and
// the stack trace.
func Recovered(n *Node, v any) error {
	if n == nil {
		return newErrPanic(v)
	}
	return n.Recovered(v)
}

// Recovered converts v, the value recovered from a panic in a method of n, into the error that
// stops the replica. That is the log's error if a read failed, which raft reports by panicking,
// and otherwise an *ErrPanic.
func (n *Node) Recovered(v any) error {
	if n.log.err != nil {
		return n.log.err
	}
	return newErrPanic(v)
}
