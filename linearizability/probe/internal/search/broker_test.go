package search

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"purgelab/impl/vfs/powerfs"
	"purgelab/linearizability/check"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/play/runner"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/traffic"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// bug is a defect of a generated broker: a deletion of some kind has some effect.
type bug struct {
	trigger trigger
	effect  effect
	// chance is the share of the topics that have the bug.
	chance float64
}

type (
	trigger string
	effect  string
)

const (
	// emptying deletes all messages of a log that has some, and trimming only some of them.
	emptying, trimming trigger = "emptying", "trimming"
	// A deletion is disturbed if it races, or if one of its calls has failed.
	disturbed trigger = "disturbed"

	// forgets does its harm at the next restart.
	ignores, overshoots, forgets, losesBookmarks, answersOldStart effect = "ignores", "overshoots", "forgets", "loses bookmarks", "answers the old start"
	exits, hangs, staysSilent, refuses                            effect = "exits", "hangs", "stays silent", "refuses"
	// deviates is a minor protocol difference in every script, and lacksBookmarks a missing feature.
	deviates, lacksBookmarks effect = "deviates", "lacks bookmarks"
)

func has(bugs []bug, e effect) bool {
	return slices.ContainsFunc(bugs, func(b bug) bool { return b.effect == e })
}

func profileOf(bugs []bug) adapter.Profile {
	p := adapter.Profile{Version: "generated", Semantics: "continue"}
	p.Features = []operation.Feature{operation.FeaturePollOffset, operation.FeatureListOffsets, operation.FeatureDeleteRecords}
	if !has(bugs, lacksBookmarks) {
		p.Features = append(p.Features, operation.FeatureBookmarks)
	}
	return p
}

// topic is a log in memory, and its own client.
type topic struct {
	adapter.Broker
	bugs []bug
	// struck holds the bugs that a request has met.
	struck []bug
	// disturbed is set during a fault at a call.
	disturbed bool
	mu        sync.Mutex

	messages           []op.Payload
	start, storedStart int64
	bookmarks          map[string]int64
}

func (l *topic) Connect(context.Context, int) (adapter.Client, error) { return l, nil }
func (l *topic) Close()                                               {}

func (l *topic) Do(_ context.Context, o *operation.Op) (a operation.Answer, _ error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if has(l.struck, exits) || has(l.struck, hangs) {
		return a, io.EOF
	}
	switch end := int64(len(l.messages)); {
	case o.F == operation.Append:
		a.Position, l.messages = operation.At(end), append(l.messages, o.Ask.Payloads...)
	case o.F == operation.ListOffsets && o.Ask.Which == op.EarliestOffset:
		a.Position = operation.At(l.start)
	case o.F == operation.ListOffsets:
		a.Position = operation.At(end)
	case o.F == operation.GetBookmark:
		if at, found := l.bookmarks[o.Ask.Key]; found {
			a.Position = operation.At(at)
		} else {
			a.Found = new(false)
		}
	case o.F == operation.StoreBookmark && o.Ask.At.Offset >= end:
		a.Code = op.InvalidOffset
	case o.F == operation.StoreBookmark:
		l.bookmarks[o.Ask.Key] = o.Ask.At.Offset
	case o.Ask.At.Offset > end || o.F == operation.Poll && o.Ask.At.Offset < l.start:
		a.Code = op.OffsetOutOfRange
	case o.F == operation.Poll:
		a.Records = []operation.Record{}
		for at := o.Ask.At.Offset; at < min(end, o.Ask.At.Offset+int64(*o.Ask.Max)); at++ {
			a.Records = append(a.Records, operation.Record{Payload: l.messages[at], At: operation.At(at)})
		}
	case o.Ask.At.Offset < 0:
		return l.deleteBefore(end)
	default:
		return l.deleteBefore(max(o.Ask.At.Offset, l.start))
	}
	return a, nil
}

func (l *topic) deleteBefore(cutoff int64) (a operation.Answer, _ error) {
	end := int64(len(l.messages))
	met := slices.DeleteFunc(slices.Clone(l.bugs), func(b bug) bool {
		return cutoff == l.start || !map[trigger]bool{emptying: cutoff == end, trimming: cutoff < end, disturbed: l.disturbed}[b.trigger]
	})
	switch l.struck = append(l.struck, met...); {
	case has(met, exits) || has(met, hangs) || has(met, staysSilent):
		return a, context.DeadlineExceeded
	case has(met, refuses):
		return a, adapter.Reply(adapter.NoEffect(errors.New("storage error")))
	}
	if a.Position = operation.At(cutoff); has(met, answersOldStart) {
		a.Position = operation.At(l.start)
	}
	if has(met, losesBookmarks) {
		clear(l.bookmarks)
	}
	if has(met, overshoots) {
		l.start = end
	} else if !has(met, ignores) {
		l.start = cutoff
	}
	if !has(met, forgets) {
		l.storedStart = l.start
	}
	return a, nil
}

// restarts implements script.Injector for a topic.
type restarts struct {
	*fault.Nemesis
	topic  *topic
	active bool
}

func (r *restarts) Active() bool { return r.active }

func (r *restarts) Begin(_ context.Context, _ []int, e fault.Event) error {
	e.From, e.Effect, e.Overlap = r.Recorder.Fault(e.Fault, ""), true, fault.Waited
	if f := fault.Named(e.Fault); f.AtCall { // each request makes one call to a store
		e.Calls, r.topic.disturbed = []fault.Call{{Call: powerfs.Call{Kind: powerfs.HTTP, Path: "PUT/log"}}}, e.Target.Kind != ""
		r.Record(e)
	} else {
		r.topic.start = r.topic.storedStart
	}
	r.active = true
	return nil
}

func (r *restarts) AwaitCall(context.Context, func(context.Context) error) error {
	r.topic.disturbed = false
	return nil
}

func (r *restarts) Hold(ctx context.Context, e fault.Event, race fault.Race) error {
	_ = r.Begin(ctx, nil, e)
	r.active = false
	race.First(ctx)
	for _, step := range race.Second {
		step()
	}
	r.Recorder.FaultFree()
	return r.AwaitCall(ctx, nil)
}

func (r *restarts) Heal(context.Context) error {
	r.active = false
	return nil
}

// recorded is what the real runner and the real checker make of a script on a topic with some bugs.
type recorded struct {
	*play.Recording
	calls  *runner.Recording
	struck []bug
}

// recordings saves the tests from playing a script again on an equal topic.
var recordings sync.Map

func record(s *script.Script, bugs []bug) *recorded {
	ctx, profile, l := context.Background(), profileOf(bugs), &topic{bugs: bugs, bookmarks: map[string]int64{}}
	rules, limit := profile.Contract(), runner.Limit{Duration: 100 * time.Millisecond}
	describe := func(l *topic) runner.Topic {
		return runner.Topic{Name: "purgelab-generated", Broker: l, Profile: &profile, Options: traffic.Options{Clients: s.Clients(), Timeout: time.Second, Contract: &rules}}
	}
	target := runner.Target{
		Bystander: func(context.Context) (runner.Topic, error) {
			return describe(&topic{bookmarks: map[string]int64{}}), nil
		},
		Patience: runner.Patience{Start: limit, Refusals: limit, Recovery: func() runner.Limit { return limit }},
		Inject:   func(n *fault.Nemesis) script.Injector { return &restarts{Nemesis: n, topic: l} },
	}
	played := target.Play(ctx, runner.Job{Script: s, Create: func(context.Context) (t runner.Topic, err error) {
		if err = s.Check(&profile); err != nil {
			err = play.Usage(err)
		}
		return describe(l), err
	}})
	if has(bugs, deviates) {
		played.Observed = []check.Violation{(&adapter.Violation{Class: adapter.MinorDifference, Promise: "as Kafka", Reason: "no log start"}).Checked()}
	}
	r := play.Checked(ctx, config.Config{}, played)
	r.Result.Topic, r.Result.Semantics = "purgelab-generated", profile.Semantics
	return &recorded{r, played, l.struck}
}
