package client

import (
	"os"

	"purgelab/internal/secrets"
)

// A Redactor removes the arguments and the environment of a command from what that program has written, because any may be a password.
// Its zero value removes nothing.
type Redactor struct{ filter *secrets.Filter }

// NewRedactor returns the Redactor for a command. It spares the program, and the names of flags and of existing files.
func NewRedactor(command []string) Redactor {
	if len(command) == 0 {
		return Redactor{}
	}
	return Redactor{new(secrets.New(secrets.Sources{Arguments: command[1:], Environment: os.Environ(), GoFlags: true}))}
}

// Text removes the arguments and their parts from an error or a diagnostic.
func (r Redactor) Text(text string) string {
	if r.filter == nil {
		return text
	}
	return r.filter.Foreign.Replace(text)
}

// Call removes the arguments from the name of a call. Lists of known failures must match that name whatever the other
// arguments are, so plain words and numbers stay.
func (r Redactor) Call(name string) string {
	if r.filter == nil {
		return name
	}
	return r.filter.Own.Replace(name)
}
