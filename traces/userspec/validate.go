// Package userspec validates traces against any TLA+ module, without a trace module.
//
// An event names an action of the next-state relation, and may give its arguments and any part of the state afterwards:
//
//	{"action":"Probe","args":{"g":1,"o":2},"state":{"stored":0,"call":{"1":{"pc":"read"}}}}
//
// Read checks the JSON. The launcher of TLC (TraceSearch.java in package tlc) then follows all states in which the
// specification can be, from event to event, and Validate derives the verdict from what it has found. A trace is
// accepted if one behaviour matches it, and rejected only if the search has left no behaviour out.
//
// The manual's docs/own-traces.md has the rules.
package userspec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"purgelab/model/undecided"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
)

// The default limits of the search.
const (
	DefaultMaxSilent = 32
	DefaultMaxStates = 20000
)

// eventsPerProcess is the number of events that repays the start of another TLC process.
const eventsPerProcess = 50000

// Options configure Validate.
type Options struct {
	Spec  string       // the directory of the specification whose modules the model may import
	Model models.Model // the module and the configuration

	// Settings are the NAME=VALUE with which the user has changed or confirmed constants of Model. Any other constant may
	// only bound the model, so it rejects no trace.
	Settings []string

	Silent    []string // the actions that need no event
	MaxSilent int      // the most steps of those in a row; 0 means DefaultMaxSilent
	MaxStates int      // the most states that are kept for one event; 0 means DefaultMaxStates

	Jobs    int           // concurrent TLC processes; 0 means one
	Timeout time.Duration // for each TLC process; 0 means none
	Keep    string        // if set, a directory that keeps TLC's output
	// Progress, if set, receives the number of finished events and the total. Calls do not overlap.
	Progress func(done, all int)
}

// ErrSilent is wrapped by the error for a silent action that the specification lacks.
var ErrSilent = errors.New("silent action")

// Validate returns a report for each trace. A name that the specification lacks is a traces.LineError, or wraps ErrSilent.
// An error in the module or its configuration wraps models.ErrUnusable.
func Validate(ctx context.Context, tool tlc.Tool, o Options, list []*Trace) ([]Report, error) {
	o.MaxSilent, o.MaxStates = cmp.Or(o.MaxSilent, DefaultMaxSilent), cmp.Or(o.MaxStates, DefaultMaxStates)
	tool, release := tool.Shared()
	defer release()
	all := countEvents(list)
	jobs := max(1, min(o.Jobs, all/eventsPerProcess))
	batches := slices.Collect(slices.Chunk(list, max(1, (len(list)+jobs-1)/jobs)))
	reports := make([][]Report, len(batches))

	var mu sync.Mutex
	done := make([]int, len(batches))
	var group errgroup.Group
	for i, batch := range batches {
		progress := func(finished, events int) {
			mu.Lock()
			defer mu.Unlock()
			done[i] = countEvents(batch[:finished]) + events
			if o.Progress != nil {
				o.Progress(sum(done), all)
			}
		}
		group.Go(func() (err error) {
			reports[i], err = o.validate(ctx, tool, fmt.Sprintf("%s-%d", o.module(), i+1), batch, progress)
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	return slices.Concat(reports...), nil
}

// validate validates traces in one TLC process.
func (o Options) validate(ctx context.Context, tool tlc.Tool, name string, batch []*Trace, progress func(traces, events int)) ([]Report, error) {
	dir, err := os.MkdirTemp("", "purgelab-events-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	dir, err = filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	for i, t := range batch {
		if err := os.WriteFile(filepath.Join(dir, strconv.Itoa(i)), t.encoded(), 0o600); err != nil {
			return nil, err
		}
	}
	res, err := models.ValidateTraces(ctx, tool, o.Spec, o.Model, tlc.Options{
		Timeout: o.Timeout, Keep: o.Keep, Name: name, Short: true,
		Validation: &tlc.Validation{Dir: dir, Traces: len(batch), Silent: o.Silent, MaxSilent: o.MaxSilent, MaxStates: o.MaxStates, Progress: progress},
	})
	if err != nil {
		return nil, err
	}
	reports := make([]Report, len(batch))
	for i, t := range batch {
		if i >= len(res.Traces) {
			reports[i] = Report{Trace: t.Name, Events: t.Events, Reason: res.Reason, ReasonName: cmp.Or(res.ReasonName, undecided.TLCError)}
		} else if unknown := res.Traces[i].Unknown; unknown != nil {
			return nil, unknownNameError(t.Name, *unknown)
		} else {
			reports[i] = o.report(t, res.Traces[i])
		}
	}
	return reports, nil
}

func (o Options) module() string { return strings.TrimSuffix(filepath.Base(o.Model.Module), ".tla") }

func countEvents(list []*Trace) (n int) {
	for _, t := range list {
		n += t.Events
	}
	return n
}

func sum(numbers []int) (total int) {
	for _, n := range numbers {
		total += n
	}
	return total
}
