// Package inject gives a log its faults. An Injector hides who does that: the adapter itself, or the driver's disk.
//
// directory.go is that disk, injection.go places a fault in one request, and threads.go waits for the log's threads.
package inject

import (
	"context"
	"errors"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
)

// An Injector is an adapter together with the source of its faults: the adapter itself, or the driver's disk.
type Injector interface {
	// Begin precedes the first request of a run.
	Begin(Setup)
	// Ask sends a request as an adapter with faults of its own would get it. Its errors are those of Adapter.Ask.
	Ask(context.Context, adapter.Request, Aim) (adapter.Reply, Observation, error)
	// Places lists where a fault can fall in a step that has made the given calls, in the order of their runs.
	// tears is set if the fault can tear a long write.
	Places(s vectors.Step, kind adapter.FaultKind, tears bool, calls []CallID) []Place
	// Withholdings lists the journals that a recovery can get. The first is the usual one.
	Withholdings() []Withholding
	// Concurrent reports whether the log has made calls from background threads.
	Concurrent() bool
	// NeverReads reports whether the log writes files like the given one, but has read none, as with its diagnostic text.
	NeverReads(path string) bool
	Close(context.Context) error
}

// A Setup holds what applies to all requests of a run.
type Setup struct {
	Padding Padding
	// FilledBytes is the room that a reply needs for the messages with which the log begins.
	FilledBytes int
	// Studies is set if each request waits for the log's threads, and reports the files that it has created or freed.
	Studies bool
	Repair  Repair
}

// An Aim adds to a request what the protocol cannot say.
type Aim struct {
	// Call identifies the call of the request's fault, unless it is zero.
	Call  CallID
	Crash CrashChoice
	// Surveys is set if the request copies the disk before each of its calls, and after the last.
	Surveys bool
}

// A Place is where a fault falls in a step.
type Place struct {
	Call int // or AfterReply, or EveryCall
	// Long is set if the step's last message is longer than a page.
	Long bool
}

const (
	// AfterReply stands for a crash that falls right after the reply.
	AfterReply = -1
	// EveryCall stands for each call in turn, if only runs with the fault tell the calls.
	EveryCall = -2
)

// New returns an injector for each adapter. The caller must close them.
func New(ctx context.Context, adapters []client.Adapter, declared client.Declaration) (all []Injector, err error) {
	traits := &Traits{}
	for _, a := range adapters {
		if !declared.Has(adapter.Directory) {
			all = append(all, &ownFaults{log: a})
			continue
		}
		dir, err := Mount(a, declared, traits)
		if err != nil {
			return nil, errors.Join(err, CloseAll(ctx, all))
		}
		all = append(all, dir)
	}
	return all, nil
}

func CloseAll(ctx context.Context, all []Injector) (err error) {
	for _, in := range all {
		err = errors.Join(err, in.Close(ctx))
	}
	return err
}

// ownFaults is the injector of an adapter that has faults of its own. The driver sees nothing of its disk.
type ownFaults struct {
	log     client.Adapter
	padding Padding
}

func (o *ownFaults) Ask(ctx context.Context, q adapter.Request, _ Aim) (adapter.Reply, Observation, error) {
	reply, err := o.log.Ask(ctx, o.padding.Lengthen(q))
	return o.padding.shorten(reply), Observation{}, err
}

func (*ownFaults) Places(s vectors.Step, _ adapter.FaultKind, _ bool, _ []CallID) []Place {
	if s.Action == vectors.Init { // the protocol has no fault for Create
		return nil
	}
	return []Place{{Call: EveryCall}}
}

func (*ownFaults) Withholdings() []Withholding {
	return []Withholding{WithholdNothing, WithholdAppends, WithholdPrefix}
}

func (o *ownFaults) Begin(setup Setup) {
	o.padding = setup.Padding
	renewIfGrown(o.log)
}

func (*ownFaults) NeverReads(string) bool      { return false }
func (*ownFaults) Concurrent() bool            { return false }
func (*ownFaults) Close(context.Context) error { return nil }

// A Withholding is a way to keep the checkpointed messages out of a journal.
type Withholding int

const (
	// WithholdNothing gives a recovery the whole journal.
	WithholdNothing Withholding = iota
	// WithholdAppends replaces the checkpointed appends with noops. It suits a log that finds an op by its position.
	WithholdAppends
	// WithholdPrefix leaves out all checkpointed ops. It suits a log that replays whatever it gets.
	WithholdPrefix
)
