package driver

import (
	"context"
	"errors"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
)

// An injector is an adapter together with the source of its faults: the adapter itself, or the driver's disk.
type injector interface {
	// begin precedes the first request of a run.
	begin(runSetup)
	// ask sends a request as an adapter with faults of its own would get it. Its errors are those of Adapter.Ask.
	ask(context.Context, adapter.Request, aim) (adapter.Reply, observation, error)
	// places lists where a fault can fall in a step that has made the given calls, in the order of their runs.
	places(s vectors.Step, f *fault, calls []callID) []place
	// withholdings lists the journals that a recovery can get. The first is the usual one.
	withholdings() []withholding
	// concurrent reports whether the log has made calls from background threads.
	concurrent() bool
	// examine finds out what no case shows. A request that fails only ends it.
	examine(ctx context.Context, suite string, segmentLimit int) examination
	close(context.Context) error
}

// A runSetup holds what applies to all requests of a run.
type runSetup struct {
	padding padding
	filling *filling // may be nil
	// surveys is set if a request with a crash copies the disk before each of its calls.
	surveys bool
	// studies is set if each request waits for the log's threads, and reports the files that it has created or freed.
	studies bool
	repair  repair
}

// An aim adds to a request what the protocol cannot say.
type aim struct {
	// call identifies the call of the request's fault, unless it is zero.
	call  callID
	crash crashChoice
}

// A place is where a fault falls in a step.
type place struct {
	call int // or afterReply, or everyCall
	// long is set if the step's last message is longer than a page.
	long bool
}

const (
	// afterReply stands for a crash that falls right after the reply.
	afterReply = -1
	// everyCall stands for each call in turn, if only runs with the fault tell the calls.
	everyCall = -2
)

// An examination is what the driver has found out about a log apart from the cases.
type examination struct {
	// storesElsewhere is set if the log keeps messages outside its directory, where no fault reaches them.
	storesElsewhere bool
	// maps is set if the log has stored to a mapping.
	maps bool
	// filling is nil if short messages fill a segment, or if the driver has filled none. unfilled then says why not.
	filling  *filling
	unfilled string
}

// newInjectors returns an injector for each adapter. The caller must close them.
func newInjectors(ctx context.Context, adapters []Adapter, declared Declaration) (all []injector, err error) {
	traits := &logTraits{}
	for _, a := range adapters {
		if !declared.has(adapter.Directory) {
			all = append(all, ownFaults{a})
			continue
		}
		dir, err := mountDirectory(a, declared, traits)
		if err != nil {
			return nil, errors.Join(err, closeInjectors(ctx, all))
		}
		all = append(all, dir)
	}
	return all, nil
}

func closeInjectors(ctx context.Context, all []injector) (err error) {
	for _, in := range all {
		err = errors.Join(err, in.close(ctx))
	}
	return err
}

// ownFaults is the injector of an adapter that has faults of its own. The driver sees nothing of its disk.
type ownFaults struct{ Adapter }

func (o ownFaults) ask(ctx context.Context, q adapter.Request, _ aim) (adapter.Reply, observation, error) {
	reply, err := o.Ask(ctx, q)
	return reply, observation{}, err
}

func (ownFaults) places(s vectors.Step, _ *fault, _ []callID) []place {
	if s.Action == vectors.Init { // the protocol has no fault for Create
		return nil
	}
	return []place{{call: everyCall}}
}

func (ownFaults) withholdings() []withholding {
	return []withholding{withholdNothing, withholdAppends, withholdPrefix}
}

func (ownFaults) begin(runSetup)                                   {}
func (ownFaults) concurrent() bool                                 { return false }
func (ownFaults) examine(context.Context, string, int) examination { return examination{} }
func (ownFaults) close(context.Context) error                      { return nil }
