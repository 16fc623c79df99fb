// Package undecided names the reasons for which a check neither passes nor fails.
//
// A reason can be made only from a name, and the name is the heading of its entry in docs/reference. To add a reason,
// add a constant here, and an entry there. Each file of constants names its page.
package undecided

import (
	"errors"
	"fmt"
)

// Name is what the reasons of one kind have in common.
type Name string

// Reason says why one check is undecided. A nil Reason means that nothing prevents a verdict.
type Reason struct {
	name Name
	text string
}

// Because returns a reason with this name, and with a text about one check.
func (n Name) Because(format string, args ...any) *Reason {
	return &Reason{n, fmt.Sprintf(format, args...)}
}

// Name returns "" for a nil reason.
func (r *Reason) Name() Name {
	if r == nil {
		return ""
	}
	return r.name
}

// String returns the text without the name, or "" for a nil reason.
func (r *Reason) String() string {
	if r == nil {
		return ""
	}
	return r.text
}

// Error lets a reason keep its name while functions return it as an error.
func (r *Reason) Error() string { return r.String() }

// NameOf returns the name of the reason that an error wraps, or else the given name.
func NameOf(err error, otherwise Name) Name {
	if r, ok := errors.AsType[*Reason](err); ok {
		return r.Name()
	}
	return otherwise
}
