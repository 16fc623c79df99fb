// Package client is the driver's side of the adapter protocol: it starts an adapter, sends it requests, and reads its replies.
package client

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"purgelab/internal/excerpt"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
)

// Adapter answers the requests of the protocol. A Process is one, and so is purgelab's own replica.
type Adapter interface {
	// Ask returns a *ExitError if the adapter has ended, and a *TimeoutError if it did not reply in time.
	// It must accept a Create after either, and after an error for which LeavesUndecided holds. Any other error ends all runs.
	Ask(context.Context, adapter.Request) (adapter.Reply, error)
}

// Func is an adapter in this process.
type Func func(adapter.Request) adapter.Reply

// Ask implements Adapter.
func (f Func) Ask(ctx context.Context, request adapter.Request) (adapter.Reply, error) {
	return f(request), ctx.Err()
}

// ProtocolError means that an adapter broke the protocol, so that its replies say nothing about its log.
type ProtocolError struct {
	Request adapter.Do
	Cause   string
}

func (e *ProtocolError) Error() string {
	return fmt.Sprintf("the adapter's reply to %q: %s", e.Request, e.Cause)
}

// Declaration is an adapter's reply to Hello.
type Declaration struct {
	Suites   []string
	Features []adapter.Feature
}

// Has reports whether the adapter declares a feature.
func (d Declaration) Has(f adapter.Feature) bool { return slices.Contains(d.Features, f) }

// diskFeatures are those that the driver's disk gives to an adapter with the feature Directory.
var diskFeatures = []adapter.Feature{adapter.CrashPoints, adapter.PowerLoss, adapter.IOErrors}

// Hello asks an adapter what it supports.
func Hello(ctx context.Context, a Adapter) (Declaration, error) {
	reply, err := a.Ask(ctx, adapter.Request{Do: adapter.Hello, Version: adapter.Version})
	if err != nil {
		return Declaration{}, err
	}
	fail := func(format string, args ...any) (Declaration, error) {
		return Declaration{}, &ProtocolError{adapter.Hello, fmt.Sprintf(format, args...)}
	}
	if reply.Result != adapter.OK {
		return fail("expected the result ok, found %s", ResultText(reply))
	}
	if len(reply.Suites) == 0 {
		return fail(`"suites" must list %s, %s or both`, vectors.PurgeSuite, vectors.DeleteRecordsSuite)
	}
	for _, s := range reply.Suites {
		if !slices.Contains(Suites, s) {
			return fail("unknown suite %s: expected one of %v", excerpt.Value(s), Suites)
		}
	}
	for _, f := range reply.Features {
		if !slices.Contains(adapter.Features(), f) {
			return fail("unknown feature %s: expected one of %v", excerpt.Value(string(f)), adapter.Features())
		}
	}
	declared := Declaration{reply.Suites, reply.Features}
	if declared.Has(adapter.KillsOnly) && declared.Has(adapter.PowerLoss) {
		return fail("the features %s and %s contradict each other", adapter.KillsOnly, adapter.PowerLoss)
	}
	for _, f := range diskFeatures {
		excluded := f == adapter.PowerLoss && declared.Has(adapter.KillsOnly)
		if declared.Has(adapter.Directory) && !declared.Has(f) && !excluded {
			declared.Features = append(slices.Clip(declared.Features), f)
		}
	}
	return declared, nil
}

// Suites lists the names of the suites.
var Suites = []string{vectors.PurgeSuite, vectors.DeleteRecordsSuite}

// ResultText describes the result of a reply, and its reason.
func ResultText(reply adapter.Reply) string {
	result := excerpt.Message(cmp.Or(string(reply.Result), "no result"))
	if reply.Why == "" {
		return result
	}
	return result + ": " + excerpt.Message(reply.Why)
}

// RequestName names the kind of a request, or that of its op.
func RequestName(q adapter.Request) string {
	if q.Op != nil {
		return string(q.Op.Kind)
	}
	return string(q.Do)
}

// The two replicas of an adapter.
const (
	Subject = 0
	Peer    = 1
)

// WithoutPeers returns the declaration for the runs on a filling, which only one replica and one incarnation have.
func (d Declaration) WithoutPeers() Declaration {
	d.Features = slices.DeleteFunc(slices.Clone(d.Features), func(f adapter.Feature) bool {
		return f == adapter.Snapshots || f == adapter.Recreation || f == adapter.JournalLoss
	})
	return d
}

// Supports reports whether the adapter takes an op.
func (d Declaration) Supports(o vectors.Op) bool {
	return d.Has(adapter.Bookmarks) || !IsBookmarkOp(o.Kind)
}

// IsBookmarkOp reports whether an op of this kind needs the feature Bookmarks.
func IsBookmarkOp(k vectors.Kind) bool {
	return k == vectors.StoreBookmark || k == vectors.DeleteBookmark
}

// Untested returns the features that the adapter lacks, and that would test more.
func (d Declaration) Untested() (names []string) {
	for _, f := range adapter.Features() {
		switch {
		case d.Has(f):
		case f == adapter.Replays, f == adapter.Directory, f == adapter.KillsOnly, f == adapter.FullDisk:
		case f == adapter.PowerLoss && d.Has(adapter.KillsOnly):
		case f == adapter.SurvivesErrors && !d.Has(adapter.Directory): // it then tells itself whether it has stopped
		default:
			names = append(names, string(f))
		}
	}
	return names
}
