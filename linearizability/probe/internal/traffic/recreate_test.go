package traffic

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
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
