package history

import (
	"io"
	"slices"
)

// ReadCanonical reads a history whose replies omit no field. It returns false for any other input.
//
// Deprecated: Use ReadOps, which names the cause.
func ReadCanonical(r io.Reader) ([]Op, bool) {
	ops, err := ReadOps("history", r)
	if err != nil || slices.ContainsFunc(ops, func(o Op) bool { return o.Partial }) {
		return nil, false
	}
	return ops, true
}
