package sim

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/replica"
)

// suspectToy is a replica that may have lost acknowledged writes.
type suspectToy struct {
	*toy
	reported *bool
}

func (s suspectToy) Standing() replica.Standing {
	*s.reported = true
	return replica.Standing{Suspect: true}
}

// When only the metadata replica restarts, it is given the recovery status of its machine's
// partition replicas again.
func TestStandingsAreReportedAgain(t *testing.T) {
	reported := false
	open := func(c replica.Config) (Member, error) {
		m, err := openToy(false)(c)
		if c.ID == 1 && err == nil {
			m = suspectToy{m.(*toy), &reported}
		}
		return m, err
	}
	c, err := New(Options{Seed: 1, Replicas: 3, Clients: 1, Network: rough, Open: open}, &appender{})
	require.NoError(t, err)
	m := &c.machines[1]
	require.NoError(t, c.RunUntil(context.Background(), Second, func() bool { return reported }))
	require.Zero(t, c.MetaLeader(), "the plane knows it already")
	require.True(t, c.bootMeta(m))
	require.NoError(t, c.RunUntil(context.Background(), 5*Second, func() bool {
		plane := c.Plane()
		return plane != nil && len(plane.Partition(0).Standings) > 0
	}))
	require.Equal(t, 1, c.Plane().Partition(0).Standings[0].Machine)
}
