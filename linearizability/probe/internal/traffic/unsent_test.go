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

	"purgelab/internal/secrets"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// leakingLog is a broker and its client. Each read returns a message that a script has named, and two passwords.
type leakingLog struct{ adapter.Broker }

func (l leakingLog) Connect(context.Context, int) (adapter.Client, error) { return l, nil }
func (leakingLog) Close()                                                 {}

func (leakingLog) records() []operation.Record {
	return []operation.Record{
		{At: operation.At(0), Payload: "walrus"}, {At: operation.At(1), Payload: "swordfish"}, {At: operation.At(2), Payload: "marlin"},
	}
}

func (l leakingLog) Do(_ context.Context, o *operation.Op) (operation.Answer, error) {
	if o.F == operation.Append {
		return operation.Answer{Position: operation.At(0)}, nil
	}
	return operation.Answer{Records: l.records()}, nil
}

func (l leakingLog) ReadReplica(context.Context, int) ([]operation.Record, error) {
	return l.records(), errors.New("denied for swordfish")
}

func TestEveryReadWithholdsOnlyWhatWasNotSent(t *testing.T) {
	var history bytes.Buffer
	options := Options{Clients: 1, Timeout: time.Minute, Redact: secrets.New(secrets.Sources{}).Quoter(new(secrets.Withheld))}
	clients := New(leakingLog{}, &adapter.Profile{Semantics: "continue"}, NewRecorder(&history, strings.NewReplacer()), options)
	do := func(p *Player, o operation.Op) []operation.Record {
		require.NoError(t, p.Connect(t.Context(), 0, 1))
		require.NoError(t, p.clients[0].do(t.Context(), &o))
		return o.Answer.Records
	}
	want := leakingLog{}.records()
	want[1].Payload, want[2].Payload = secrets.Private+"#1", secrets.Private+"#2"
	player, poll := clients.Player(0), operation.Op{F: operation.Poll, Ask: operation.Ask{Strategy: op.First, Max: new(uint32(3))}}
	do(player, operation.Op{F: operation.Append, Ask: operation.Ask{Payloads: []op.Payload{"walrus"}}})
	require.Equal(t, want, do(player, poll))

	fork := (&Past{traffic: clients}).Fork(io.Discard, 0, 0, nil)
	require.Equal(t, want, do(fork.Player, poll))

	replica, err := (&settling{client: clients.clients[0]}).readReplica(t.Context(), leakingLog{}, 0)
	require.EqualValues(t, want, replica)
	require.EqualError(t, err, "denied for [private]")
}
