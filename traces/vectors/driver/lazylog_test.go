package driver_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/play"
)

// lazyLog promises as little as the waivers allow. It changes one message in each call, syncs only in a
// checkpoint, and keeps half of its unsynced messages through a power loss.
type lazyLog struct {
	now, synced manualLog
	fault       *adapter.Fault
	calls       int
}

// change makes one storage call.
func (l *lazyLog) change(next manualLog) {
	l.calls++
	if l.fault == nil || l.calls <= l.fault.Call {
		l.now = next
	}
}

// become changes the log step by step into another one.
func (l *lazyLog) become(target manualLog) {
	step := l.now
	removeFirst := func() {
		step.start, step.messages = step.start+1, step.messages[1:]
		l.change(step)
	}
	if step.incarnation != target.incarnation || step.generation != target.generation {
		step.bookmark = -1
		l.change(step)
		for len(step.messages) > 0 {
			removeFirst()
		}
		step = manualLog{incarnation: target.incarnation, generation: target.generation, bookmark: -1}
		l.change(step)
	}
	for step.start < target.start && len(step.messages) > 0 {
		removeFirst()
	}
	step.start = target.start
	l.change(step)
	for len(step.messages) < len(target.messages) {
		step.messages = target.messages[:len(step.messages)+1]
		l.change(step)
	}
	l.change(target)
}

func (l *lazyLog) losePower() {
	kept := l.synced
	if l.now.incarnation == kept.incarnation && l.now.generation == kept.generation && l.now.start <= kept.end() {
		unsynced := l.now.messages[kept.end()-l.now.start:]
		kept.messages = slices.Concat(kept.messages, unsynced[:len(unsynced)/2])
	}
	l.now, l.synced = kept, kept
}

func lazyAdapter() client.Func {
	var logs [2]lazyLog
	return func(q adapter.Request) adapter.Reply {
		l, reply := &logs[q.Replica], adapter.Reply{Result: adapter.OK}
		l.fault, l.calls = q.Fault, 0
		switch q.Do {
		case adapter.Hello:
			reply.Suites = client.Suites
			reply.Features = []adapter.Feature{
				adapter.Bookmarks, adapter.Snapshots, adapter.Recreation, adapter.CrashPoints, adapter.PowerLoss, adapter.JournalLoss,
			}
		case adapter.Create:
			l.now = manualLog{incarnation: 1, bookmark: -1}
			l.synced = l.now
		case adapter.Apply:
			o := vectors.Op{
				Kind: q.Op.Kind, Messages: q.Op.Messages, Offset: vectors.Int(q.Op.Offset),
				Incarnation: vectors.Int(q.Op.Incarnation), Generation: vectors.Int(q.Op.Generation),
			}
			if o.Kind == vectors.DeleteRecords && (o.Offset < -1 || o.Offset > l.now.end()) {
				return adapter.Reply{Result: adapter.Invalid}
			}
			l.become(l.now.after(o))
			reply.Start = new(int(l.now.start))
		case adapter.Install:
			l.become(logs[1-q.Replica].now)
		case adapter.Crash:
			if *q.Power {
				l.losePower()
			}
		case adapter.GetView:
			reply.View = &adapter.View{
				Start: new(int(l.now.start)), End: new(int(l.now.end())), Bookmark: new(int(l.now.bookmark)),
				Messages: append([]string{}, l.now.messages...),
			}
		case adapter.Read:
			reply.Messages = append([]string{}, l.now.messages[max(*q.From-int(l.now.start), 0):]...)
		}
		reply.Reached = q.Fault != nil && l.calls > q.Fault.Call
		if !reply.Reached && (q.Do == adapter.Checkpoint || q.Do == adapter.Install) {
			l.synced = l.now
		}
		return reply
	}
}

// checkLazyLog requires that the log passes with its waivers, and needs each of them.
func checkLazyLog(t *testing.T, cases []play.Case) {
	waived := []vectors.Guarantee{vectors.DurableRemoval, vectors.AtomicRemoval, vectors.AtomicAppend, vectors.SameInstant}
	report := run(t, cases, play.Options{Waive: waived}, lazyAdapter())
	require.Equal(t, play.VerdictPass, report.Verdict, report.String())
	for _, g := range waived {
		require.Equal(t, play.Waived, status(report, g), g)
	}

	report = run(t, quick(cases), play.Options{}, lazyAdapter())
	require.Equal(t, play.VerdictFail, report.Verdict)
	require.Equal(t, play.Held, status(report, vectors.Messages), "a case goes on after an outcome with needs")
}
