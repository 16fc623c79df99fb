package client

import (
	"os"
	"slices"

	"purgelab/internal/secrets"
	"purgelab/traces/vectors/adapter"
)

// A Redactor removes the arguments and the environment of a command from what that program has written, because any may be a password.
// Its zero value removes nothing.
type Redactor struct{ filter *secrets.Filter }

// NewRedactor returns the Redactor for a command. It spares the program, and the names of flags and of existing files.
func NewRedactor(command []string) Redactor {
	if len(command) == 0 {
		return Redactor{}
	}
	return Redactor{new(secrets.New(secrets.Sources{Program: command[0], Arguments: command[1:], Environment: os.Environ(), GoFlags: true}))}
}

// Text removes the arguments and their parts from an error or a diagnostic.
func (r Redactor) Text(text string) string {
	if r.filter == nil {
		return text
	}
	return r.filter.Foreign.Replace(text)
}

// Call removes the arguments from the name of a call. Plain words and numbers stay, because they name the call.
func (r Redactor) Call(name string) string {
	if r.filter == nil {
		return name
	}
	return r.filter.Own.Replace(name)
}

// reply removes the arguments from every text of a reply. It leaves the words of the protocol, and the messages that the driver
// has sent, so that no verdict changes.
func (r Redactor) reply(reply *adapter.Reply) {
	reply.Why, reply.Call = r.Text(reply.Why), r.Call(reply.Call)
	results := []adapter.Result{adapter.OK, adapter.Invalid, adapter.Refused, adapter.Error, adapter.Stopped}
	reply.Result = unlessAmong(r, results, reply.Result)
	for i, suite := range reply.Suites {
		reply.Suites[i] = unlessAmong(r, Suites, suite)
	}
	for i, feature := range reply.Features {
		reply.Features[i] = unlessAmong(r, adapter.Features(), feature)
	}
	r.messages(reply.Messages)
	if reply.View != nil {
		r.messages(reply.View.Messages)
	}
}

func unlessAmong[T ~string](r Redactor, known []T, word T) T {
	if slices.Contains(known, word) {
		return word
	}
	return T(r.Text(string(word)))
}

func (r Redactor) messages(messages []string) {
	for i := 0; r.filter != nil && i < len(messages); i++ {
		messages[i] = r.filter.Message(messages[i])
	}
}
