package traffic

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// electingConsumers is a broker whose consumers have no leader before a given time.
type electingConsumers struct {
	lateCounter
	elected time.Time
}

func (b *electingConsumers) Leaders(context.Context) ([]int, error) {
	if time.Now().Before(b.elected) {
		return nil, errors.New("no leader")
	}
	return []int{0}, nil
}

func TestReadDoesNotWaitForTheElectionsOfConsumers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &electingConsumers{elected: time.Now().Add(5 * time.Second)}
		player := lateTraffic(b, Options{Replicas: 3}).Player(0)
		player.Avoid([]int{1})
		require.NoError(t, player.Read(t.Context()))
		require.Less(t, time.Now(), b.elected)
		require.NoError(t, player.AwaitLeaders(t.Context()))
		require.GreaterOrEqual(t, time.Now(), b.elected)
	})
}
