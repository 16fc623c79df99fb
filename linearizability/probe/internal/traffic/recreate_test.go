package traffic

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/verdict"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// refusingLog is a broker and its client, which fails every request.
type refusingLog struct{ adapter.Broker }

func (l refusingLog) Connect(context.Context, int) (adapter.Client, error) { return l, nil }
func (refusingLog) Close()                                                 {}

func (refusingLog) Do(context.Context, *operation.Op) (operation.Answer, error) {
	return operation.Answer{}, errors.New("no controller")
}

func TestFailedRecreationStopsTheClients(t *testing.T) {
	profile := adapter.Profile{Semantics: "kafka", Features: []operation.Feature{operation.FeatureDeleteRecords, operation.FeatureRecreateTopic}}
	clients := New(refusingLog{}, &profile, NewRecorder(io.Discard, strings.NewReplacer()), Options{Clients: 1, Timeout: time.Second})
	player := clients.Player(0)
	send := func(o operation.Op) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		defer cancel()
		require.NoError(t, player.Connect(ctx, 0, 1))
		failure, unsent := player.Send(ctx, 0, &o)
		require.NoError(t, unsent)
		require.Error(t, failure)
	}
	send(operation.Op{F: operation.DeleteRecords, Ask: operation.Ask{At: operation.At(0)}})
	require.NoError(t, clients.Err())
	send(operation.Op{F: operation.RecreateTopic})
	require.EqualError(t, clients.Err(), "the topic could not be deleted and created again within 1m0s; the last error: no controller")
}

// actedLog is a broker and its client, whose re-creations a test acts out.
type actedLog struct {
	adapter.Broker
	attempt func() error
}

func (l *actedLog) Connect(context.Context, int) (adapter.Client, error) { return l, nil }
func (*actedLog) Close()                                                 {}
func (l *actedLog) Recreate(context.Context) error                       { return l.attempt() }

func (l *actedLog) Do(context.Context, *operation.Op) (operation.Answer, error) {
	return operation.Answer{}, l.attempt()
}

// act records the requests of two clients, with the replies that a test chooses.
type act struct {
	*testing.T
	*Player
	log     actedLog
	history bytes.Buffer
}

func newAct(t *testing.T, semantics string) *act {
	a, profile := &act{T: t}, &adapter.Profile{Semantics: semantics}
	a.Player = New(&a.log, profile, NewRecorder(&a.history, strings.NewReplacer()), Options{Clients: 2, Timeout: time.Second}).Player(0)
	a.log.attempt = func() error { return nil }
	return a
}

func (a *act) call(client int, f string, ask operation.Ask) (reply func(at int64, failure error)) {
	o := &operation.Op{F: f, Ask: ask, Process: client}
	require.NoError(a, a.clients[client].enter(a.Context(), o))
	return func(at int64, failure error) {
		o.Answer.Position = operation.At(at)
		a.clients[client].leave(o, failure)
	}
}

func (a *act) append(client int, m op.Payload) func(int64, error) {
	return a.call(client, operation.Append, operation.Ask{Payloads: []op.Payload{m}})
}

func (a *act) end(at int64) {
	a.call(0, operation.ListOffsets, operation.Ask{Which: op.LatestOffset})(at, nil)
}

func (a *act) recreateTopic() {
	require.NoError(a, a.Connect(a.Context(), 0, 1))
	require.NoError(a, a.clients[0].do(a.Context(), &operation.Op{F: operation.RecreateTopic}))
}

func (a *act) requireVerdict(want verdict.Verdict, name string) {
	require.NoError(a, a.recorder.Flush())
	h, err := contract.LoadStream("history", &a.history)
	require.NoError(a, err)
	report, err := new(a.profile.Contract()).Judge(a.Context(), h, contract.Options{})
	require.NoError(a, err)
	require.Equal(a, want, report.Total.Verdict, "%s: %s", name, report.Total.Reason)
}

// The old topic has one message. A second append is in flight while a client reads its end and re-creates it.
func TestOverlappingRequestMustFitOneTopic(t *testing.T) {
	for name, c := range map[string]struct {
		oldEnd, position, newEnd int64
		want                     verdict.Verdict
	}{
		"in the old topic":               {2, 1, 0, verdict.Pass},
		"in the new topic":               {1, 0, 1, verdict.Pass},
		"in both":                        {2, 0, 1, verdict.Fail},
		"lost by the new topic":          {1, 0, 0, verdict.Fail},
		"new topic, with the old offset": {1, 1, 1, verdict.Fail},
	} {
		for _, semantics := range []string{"continue", "kafka"} {
			a := newAct(t, semantics)
			a.append(0, "m1")(0, nil)
			reply := a.append(1, "m2")
			a.end(c.oldEnd)
			a.recreateTopic()
			reply(c.position, nil)
			a.end(c.newEnd)
			a.append(0, "m3")(c.newEnd, nil)
			want := c.want
			if semantics == "kafka" && name == "in both" { // that contract lets a write be repeated after a deletion has failed it
				want = verdict.Pass
			}
			a.requireVerdict(want, semantics+", "+name)
		}
	}
}

// The first attempt creates a topic that takes m2, and then fails.
func TestFailedAttemptExplainsALossOnlyUntilTheLastAttempt(t *testing.T) {
	for end, want := range []verdict.Verdict{verdict.Fail, verdict.Pass} {
		a := newAct(t, "continue")
		a.append(0, "m1")(0, nil)
		a.log.attempt = func() error {
			a.append(1, "m2")(0, nil)
			a.log.attempt = func() error { return nil }
			return errors.New("no consumers")
		}
		a.recreateTopic()
		a.append(0, "m3")(0, nil)
		a.end(int64(end))
		a.requireVerdict(want, "the end after m3")
	}
}

func TestUnansweredAppendCannotCrossTheBrokersOwnRecreation(t *testing.T) {
	for end, want := range []verdict.Verdict{verdict.Pass, verdict.Fail} {
		a := newAct(t, "continue")
		a.append(0, "m1")(0, nil)
		a.append(1, "m2")(0, context.DeadlineExceeded)
		require.NoError(t, a.Recreate(t.Context()))
		a.append(0, "m3")(int64(end), nil)
		a.end(int64(end + 1))
		a.requireVerdict(want, "the offset of m3")
	}
}
