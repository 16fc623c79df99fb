package main

import (
	"encoding/json"
	"io"
	"os"

	"github.com/schollz/progressbar/v3"
	"golang.org/x/term"

	"purgelab/internal/text"
)

// writeJSON prints one result as one line.
func writeJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(w)
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}

// bar is a progress bar that is drawn only on a terminal.
type bar struct{ b *progressbar.ProgressBar }

func newBar(w io.Writer, total int, what string) *bar { return newBarOf(w, total, what, "") }

// newBarOf returns a progress bar that also shows units per second. A total of -1 means unknown.
func newBarOf(w io.Writer, total int, what, unit string) *bar {
	if escaping, ok := w.(*escapingWriter); ok {
		w = escaping.raw // the bar redraws itself with control characters
	}
	if !isTerminal(w) {
		return &bar{}
	}
	return &bar{progressbar.NewOptions(total,
		progressbar.OptionSetWriter(w),
		progressbar.OptionSetDescription(what),
		progressbar.OptionShowCount(),
		progressbar.OptionSetPredictTime(true),
		progressbar.OptionClearOnFinish(),
		progressbar.OptionSetWidth(30),
		func(p *progressbar.ProgressBar) {
			if unit != "" {
				progressbar.OptionShowIts()(p)
				progressbar.OptionSetItsString(unit)(p)
			}
		})}
}

func (b *bar) step() {
	if b.b != nil {
		_ = b.b.Add(1)
	}
}

// set makes the progress bar show n completed steps.
func (b *bar) set(n int) {
	if b.b != nil {
		_ = b.b.Set(n)
	}
}

// say changes the bar's label.
func (b *bar) say(what string) {
	if b.b != nil {
		b.b.Describe(what)
	}
}

// of makes the progress bar show n completed steps out of a new total.
func (b *bar) of(n, total int) {
	if b.b != nil {
		b.b.ChangeMax(total)
		_ = b.b.Set(n)
	}
}

// clear takes the bar off the screen until the next step, so that a line can be printed.
func (b *bar) clear() {
	if b.b != nil {
		_ = b.b.Clear()
	}
}

// done takes the bar off the screen.
func (b *bar) done() {
	if b.b != nil {
		_ = b.b.Finish()
	}
}

// Short aliases for helpers that the commands share.
var (
	plural = text.Plural
	why    = text.Reason
)

// isTerminal reports whether w is a terminal, as opposed to a file or the log of a CI job.
func isTerminal(w io.Writer) bool {
	if escaping, ok := w.(*escapingWriter); ok {
		w = escaping.raw
	}
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}
