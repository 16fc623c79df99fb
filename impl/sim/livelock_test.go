package sim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
)

// inert is a replica that never does anything.
type inert struct{ Member }

func (inert) View() replica.View                         { return replica.View{} }
func (inert) Step(replica.Input) (replica.Output, error) { return replica.Output{Work: true}, nil }

func TestLoneReplicaThatNeverLeadsIsAnError(t *testing.T) {
	require.ErrorContains(t, leadAlone(inert{}), "has applied no op")
}

func TestRunEndsIfTimeStandsStill(t *testing.T) {
	c, err := New(Options{Seed: 1, Replicas: 1, Clients: 1}, &appender{left: 1})
	require.NoError(t, err)
	var again func()
	again = func() { c.After(0, again) }
	again()
	require.ErrorIs(t, c.RunUntil(t.Context(), Second, c.Clients.Idle), ErrTimeLimit)
	require.Equal(t, livelock.name, c.Obstacle().Check)
}
