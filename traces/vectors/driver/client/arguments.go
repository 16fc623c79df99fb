package client

import (
	"os"
	"slices"

	"purgelab/impl/vfs/powerfs"
	"purgelab/internal/secrets"
	"purgelab/traces/vectors/adapter"
)

// A Redactor removes the arguments and the environment of a command from what that program has written, because any may be a password.
type Redactor struct {
	filter secrets.Filter
	quoter *secrets.Quoter
}

// NewRedactor returns the Redactor for a command. It spares the program, and the names of flags and of existing files. Unless
// withheld is nil, it also abridges the texts of replies.
func NewRedactor(command []string, withheld *secrets.Withheld) *Redactor {
	filter := secrets.New(secrets.Sources{Program: command[0], Arguments: command[1:], Environment: os.Environ(), GoFlags: true})
	return &Redactor{filter, filter.Quoter(withheld)}
}

// Text removes the arguments and their parts from a diagnostic.
func (r *Redactor) Text(text string) string { return r.filter.Foreign.Replace(text) }

// Call removes the arguments from the name of a call. Common words and numbers stay, because they name the call.
func (r *Redactor) Call(name string) string {
	if name == "" {
		return ""
	}
	return r.quoter.Name(r.filter.Own.Replace(name))
}

// reply filters every text of a reply. It leaves the words of the protocol, and the messages that the driver
// has sent, so that no verdict changes.
func (r *Redactor) reply(reply *adapter.Reply) {
	reply.Why, reply.Call = r.quoter.Text(reply.Why), r.Call(reply.Call)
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

func unlessAmong[T ~string](r *Redactor, known []T, word T) T {
	if slices.Contains(known, word) {
		return word
	}
	return T(r.quoter.UnknownWord(string(word)))
}

func (r *Redactor) messages(messages []string) {
	for i, m := range messages {
		messages[i] = r.quoter.Message(m)
	}
}

// redact returns the Redactor for all text of the adapter that a report may quote.
func (p *Process) redact() *Redactor {
	if p.redactor == nil {
		var withheld *secrets.Withheld
		if p.ExitLogs != nil {
			withheld = &p.ExitLogs.replies
		}
		p.redactor = NewRedactor(p.Command, withheld)
	}
	return p.redactor
}

// Names returns the filter for the names of the log's files.
func (p *Process) Names() powerfs.NameFilter { return p.redact().quoter }
