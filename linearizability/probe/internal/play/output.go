package play

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"purgelab/internal/excerpt"
	"purgelab/internal/output"
	"purgelab/internal/secrets"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/linearizability/probe/internal/play/runner"
)

// PanicLog is the file in the directory of logs that holds the stack of each internal error.
const PanicLog = "panic.log"

// maxLoggedWarnings bounds the warnings during a recording.
const maxLoggedWarnings = 20

// ReminderInterval is the time between two lines about a broker for which the probe waits.
const ReminderInterval = 10 * time.Second

// Output takes a probe's progress and warnings, and keeps the user's secrets out of them. Its methods are
// safe for concurrent use.
type Output struct {
	// Leftovers holds the warnings that name something to clean up.
	Leftovers []string
	// Panicked is set after an internal error.
	Panicked atomic.Bool
	// Owner, if not nil, takes the leftovers and the internal errors of a probe whose result nobody sees.
	Owner *Output

	log      io.Writer
	secrets  secrets.Filter
	quoter   *secrets.Quoter
	withheld secrets.Withheld
	options  config.Options
	// quoted holds the lines of logs that the terminal has got.
	quoted                 sync.Map
	warnings, adapterNotes []string
	mu                     sync.Mutex
	logged                 atomic.Int32 // number of warnings logged
	// reminded is when the latest line about a wait was printed.
	reminded atomic.Pointer[time.Time]
}

// NewOutput returns the output for some options.
func NewOutput(o *config.Options) *Output {
	log := o.Log
	if log == nil {
		log = io.Discard
	}
	out := &Output{log: log, secrets: config.SecretsOf(o), options: *o}
	if o.Terminal {
		out.withheld.Show = func(line string) { cmp.Or(out.Owner, out).showOnce("the complete text", line) }
	}
	out.quoter = out.secrets.Quoter(&out.withheld)
	if o.ShareLogs {
		out.quoter = out.secrets.Quoter(nil)
	}
	return out
}

// Quoter returns the filter for all text of the broker and its adapter. Unless the user shares the logs, it abridges that text.
func (o *Output) Quoter() *secrets.Quoter { return o.quoter }

// WithWithheld returns a copy of some logs that also has the complete texts of the Quoter, if there are any.
func (o *Output) WithWithheld(logs Logs) Logs {
	all := Logs{}
	maps.Copy(all, logs)
	if text := o.withheld.Log(); len(text) > 0 {
		all[secrets.WithheldLog] = text
	}
	return all
}

// Redact returns the text of an error without the user's secrets.
func (o *Output) Redact(err error) string { return o.secrets.Own.Replace(err.Error()) }

// RedactLogs removes the user's secrets from the logs in a directory, once their programs have ended. It adds
// the complete texts of the Quoter.
func (o *Output) RedactLogs(dir string) {
	for name, text := range o.WithWithheld(nil) {
		if err := output.WriteFile(filepath.Join(dir, name), text); err != nil {
			o.Warn("could not keep the complete replies: %v", err)
		}
	}
	if err := o.secrets.Logs(dir); err != nil {
		o.WarnOfLeftover("could not remove the arguments of your commands from the logs in %s: %v", dir, err)
	}
}

// QuoteLog is a cluster.Quote. Errors reach the reports, so unless the user shares the logs, only a terminal gets the line.
func (o *Output) QuoteLog(log string) string {
	line := cluster.LastLine(log, o.secrets.Foreign)
	if o.options.ShareLogs {
		return line
	}
	if o = cmp.Or(o.Owner, o); o.options.Terminal && line != "" {
		o.showOnce(filepath.Base(log)+" ends with", line)
	}
	return ""
}

// showOnce prints a line that only a terminal may get, unless it has printed that line or too many.
func (o *Output) showOnce(label, line string) {
	if _, seen := o.quoted.LoadOrStore(line, true); !seen && o.logged.Add(1) <= maxLoggedWarnings {
		o.Say("%s: %s", label, line)
	}
}

// Warnings returns the warnings so far.
func (o *Output) Warnings() []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clone(o.warnings)
}

// Say prints a line of progress.
func (o *Output) Say(format string, args ...any) {
	o.mu.Lock()
	defer o.mu.Unlock()
	fmt.Fprintf(o.log, format+"\n", args...)
}

// Remind says that the probe is waiting for the broker. All probes of one Owner print one line in each ReminderInterval.
func (o *Output) Remind(waited time.Duration, limit runner.Limit, lastError error) {
	o = cmp.Or(o.Owner, o)
	last := o.reminded.Load()
	if waited < ReminderInterval || last != nil && time.Since(*last) < ReminderInterval || !o.reminded.CompareAndSwap(last, new(time.Now())) {
		return
	}
	if waited = waited.Round(time.Second); lastError == nil {
		o.Say("waiting for the broker: %s so far, without an error", waited)
	} else {
		o.Say("waiting for the broker: %s of at most %s; the last error: %s", waited, limit, excerpt.Message(o.Redact(lastError)))
	}
}

// Warn adds a warning to the probe's result and returns its text. It returns "" if the result
// already has that warning.
func (o *Output) Warn(format string, args ...any) string {
	text := o.secrets.Own.Replace(fmt.Sprintf(format, args...))
	o.mu.Lock()
	defer o.mu.Unlock()
	if slices.Contains(o.warnings, text) {
		return ""
	}
	o.warnings = append(o.warnings, text)
	return text
}

// WarnOfLeftover warns of a resource that the probe has left behind for the user to clean up.
func (o *Output) WarnOfLeftover(format string, args ...any) {
	o = cmp.Or(o.Owner, o)
	if text := o.Warn(format, args...); text != "" {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.Leftovers = append(o.Leftovers, text)
	}
}

// WarnNow adds a warning to the result and logs it at once. An adapter may warn endlessly, so only
// the first maxLoggedWarnings are kept.
func (o *Output) WarnNow(format string, args ...any) {
	if o.logged.Load() >= maxLoggedWarnings {
		return
	}
	if text := o.Warn(format, args...); text != "" {
		o.logged.Add(1)
		o.Say("warning: %s", text)
	}
}

// Guard calls f. It turns a panic into an error, and warns of it.
func (o *Output) Guard(f func() error) error {
	err := adapter.Guard(f)
	if e, ok := errors.AsType[*adapter.InternalError](err); ok {
		o = cmp.Or(o.Owner, o)
		o.Panicked.Store(true)
		o.logPanic(e)
	}
	return err
}

func (o *Output) logPanic(e *adapter.InternalError) {
	name := filepath.Join((&config.Config{Options: o.options}).LogsDir(), PanicLog)
	err := output.Append(name, output.Claimed, []byte(o.secrets.Own.Replace(e.Error()+"\n"+string(e.Stack))))
	// A sweep passes these warnings on.
	if err != nil {
		o.WarnOfLeftover("%v; its stack could not be stored: %v", e, err)
	} else {
		o.WarnOfLeftover("%v; %s has its stack", e, name)
	}
}

// UnlessInternal returns nil for an internal error, which Guard has reported, and otherwise err.
func UnlessInternal(err error) error {
	if _, internal := errors.AsType[*adapter.InternalError](err); internal {
		return nil
	}
	return err
}

// NoteOfAdapter passes on an adapter's warning, and keeps the first few for a bug report.
func (o *Output) NoteOfAdapter(format string, args ...any) {
	const maxNotes = 5
	o.WarnNow(format, args...)
	text := o.secrets.Own.Replace(fmt.Sprintf(format, args...))
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.adapterNotes) < maxNotes && !slices.Contains(o.adapterNotes, text) {
		o.adapterNotes = append(o.adapterNotes, text)
	}
}

// NotesOfAdapter returns the value of Recording.AdapterNotes.
func (o *Output) NotesOfAdapter() []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clone(o.adapterNotes)
}

// Secrets returns the filter for the user's secrets.
func (o *Output) Secrets() secrets.Filter { return o.secrets }

// Quietly calls f while no line is being printed.
func (o *Output) Quietly(f func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	f()
}
