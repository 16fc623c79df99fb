package play

import (
	"errors"
	"fmt"

	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/fill"
	"purgelab/traces/vectors/driver/inject"
	"purgelab/traces/vectors/driver/judge"
)

// maxAttempts bounds the attempts to open a log. One that repairs a single file at each needs more than two.
const maxAttempts = 5

// A Reopening is the result of further attempts to open a log whose recovery has failed.
type Reopening int

// The results. The zero value belongs to every other finding.
const (
	NotReopened Reopening = iota
	StaysClosed
	OpensDamaged
	OpensIntact
)

// title describes the result of the given number of attempts, which includes the first.
func (r Reopening) title(attempts int) string {
	opens := fmt.Sprintf("the log opens only at the %s attempt", []string{"second", "third", "fourth", "fifth"}[attempts-2])
	switch r {
	case StaysClosed:
		return "the log does not open, and a second attempt fails too"
	case OpensDamaged:
		return opens + ", and then with a wrong view"
	}
	return opens
}

// afterFailedRecovery restarts the replica until it opens or repeats its error, and lets the title of the run's latest finding say how that has
// ended. t holds the allowed outcomes, if the case lists them. The requests are no part of the run's story.
func (r *run) afterFailedRecovery(request adapter.Request, t judge.Table) error {
	last, exited := len(r.findings)-1, r.story[len(r.story)-1].Reply.Result == ""
	if last < 0 || r.findings[last].exchanges != len(r.story) || exited && !r.declared.Has(adapter.Directory) { // its disk has ended with it
		return errViolated
	}
	request.Fault = nil
	previous := r.story[len(r.story)-1].Reply.Why
	for attempts := 2; ; attempts++ {
		result, why, err := r.reopen(request, t)
		if err != nil {
			return err
		}
		if result != StaysClosed || attempts == maxAttempts || inject.WithoutDirectories(why) == inject.WithoutDirectories(previous) {
			r.findings[last].Reopening, r.findings[last].title = result, result.title(attempts)
			return errViolated
		}
		previous = why
	}
}

// reopen makes one attempt. If the log stays closed, it also returns the reason that the adapter has given.
func (r *run) reopen(request adapter.Request, t judge.Table) (_ Reopening, why string, err error) {
	var reply adapter.Reply
	for _, q := range []adapter.Request{{Do: adapter.Crash, Power: new(false)}, request, {Do: adapter.GetView}} {
		reply, _, err = r.log.Ask(r.ctx, q, inject.Aim{})
		_, exited := errors.AsType[*client.ExitError](err)
		_, violated := errors.AsType[*judge.Violation](err)
		switch {
		case violated:
			return OpensDamaged, "", nil
		case errors.Is(err, fill.ErrUnpurged):
			return OpensIntact, "", nil
		case exited, err == nil && reply.Result != adapter.OK:
			return StaysClosed, reply.Why, nil
		case err != nil:
			return NotReopened, "", err
		}
	}
	v, err := r.viewIn(reply)
	if err != nil || len(t.Outcomes) == 0 {
		return OpensIntact, "", err
	}
	if o := r.lookUp(client.Subject, t, v); o == nil || !judge.Subset(o.Needs, r.options.Waive) {
		return OpensDamaged, "", nil
	}
	return OpensIntact, "", nil
}
