package probe

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/verdict"
	"purgelab/model/operation"
	"purgelab/model/undecided"
)

// countingBroker counts its deletions.
type countingBroker struct {
	*mockBroker
	deleted *atomic.Int32
}

func (b countingBroker) Delete(context.Context) error { b.deleted.Add(1); return nil }

// panicOn panics when it is given a line with some text.
type panicOn string

func (text panicOn) Write(line []byte) (int, error) {
	if strings.Contains(string(line), string(text)) {
		panic("planted in " + text)
	}
	return len(line), nil
}

func TestPanicInOneProbeDoesNotEndTheSweep(t *testing.T) {
	var opened, deleted atomic.Int32
	o := config.WithTarget(Defaults(""), adapter.Target{Name: "mock", Open: func(adapter.Config) (adapter.Broker, error) {
		profile, first, requests := logProfile("continue"), opened.Add(1) == 1, 0
		do := newMockState(mock{Profile: profile})
		return countingBroker{&mockBroker{profile: profile, do: func(connection int, o *operation.Op) (operation.Answer, error) {
			requests++
			if first && requests == 60 {
				panic("planted in a client")
			}
			return do(connection, o)
		}}, &deleted}, nil
	}})
	w := Sweep{Options: o, From: 1, To: 2}
	w.Addrs, w.Out, w.Duration = []string{"127.0.0.1:1"}, t.TempDir(), 100*time.Millisecond // the mock dials nothing
	r, err := w.Run(t.Context())
	require.NoError(t, err)
	require.Equal(t, verdict.Undecided, r.Verdict)
	require.Equal(t, 1, r.Passed)
	require.Equal(t, []Undecided{{Seed: 1, Reason: "internal error of purgelab: planted in a client", ReasonName: undecided.InternalError}}, r.Undecided)
	require.EqualValues(t, 2, deleted.Load())
	require.GreaterOrEqual(t, operationLines(readFile(t, SeedDir(w.Out, 1), HistoryFile)), 2*60)
	require.Contains(t, string(readFile(t, SeedDir(r.Logs, 1), LogsDir, play.PanicLog)), "TestPanicInOneProbe")
}

func TestPanicInOneScriptDoesNotEndTheSearch(t *testing.T) {
	x := exhaustiveMock(t, logProfile("continue"), "", 2)
	var opened atomic.Int32
	changeTarget(&x.Options, func(mock *adapter.Target) {
		open := mock.Open
		mock.Open = func(c adapter.Config) (adapter.Broker, error) {
			if opened.Add(1) == 10 { // after the inspection of the topics
				panic("planted in Open")
			}
			return open(c)
		}
	})
	r := explore(t, x)
	require.Equal(t, verdict.Pass, r.Verdict, "the script should have run again: %v", r.Undecided)
	require.Greater(t, int(opened.Load()), 10)
}

func TestPanicAfterTheRecording(t *testing.T) {
	for phase, want := range map[panicOn]verdict.Verdict{
		"running the workload": verdict.Fail, "checking": verdict.Undecided, "reducing": verdict.Fail, "shrinking": verdict.Fail,
	} {
		t.Run(string(phase), func(t *testing.T) {
			t.Parallel()
			r := probeChangedMock(t, func(o *operation.Op, answer func() (operation.Answer, error)) (operation.Answer, error) {
				if o.Removes() {
					return operation.Answer{}, nil
				}
				return answer()
			}, func(o *Options) { o.Log, o.Duration, o.ShrinkTimeout = phase, time.Nanosecond, time.Minute })
			require.Equal(t, want, r.Verdict, r.Reason)
			require.Contains(t, string(readFile(t, r.Out, ResultFile)), "internal error of purgelab: planted in "+phase)
			require.Equal(t, 2*r.Operations, operationLines(readFile(t, r.Out, HistoryFile)))
		})
	}
}
