package traffic

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
)

type neverCaughtUp struct{ adapter.Client }

func (neverCaughtUp) CaughtUp(context.Context) (bool, error) { return false, nil }

func TestBrokerThatReportsALagIsNotSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clients := New(nil, &adapter.Profile{Semantics: "nats"}, nil, Options{Clients: 1, Timeout: time.Second, SettleTimeout: time.Minute})
		s, w := &settling{client: clients.clients[0]}, clients.newWait(t.Context())
		s.conn = neverCaughtUp{}
		require.NoError(t, s.awaitConsumers(t.Context(), w, ""))
		require.True(t, w.expired)
		require.Greater(t, clients.Health().Answers, 60, "at least one for each second of the wait")
	})
}
