package memberid

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDrawnIDsDifferAndNameTheirMachine(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	drawn := map[uint64]bool{}
	const draws = 100_000
	for i := range draws {
		machine := 1 + i%3
		id := Draw(r, machine)
		require.Equal(t, machine, Machine(id))
		require.Equal(t, id, uint64(float64(id)))
		drawn[id] = true
	}
	require.Equal(t, draws, len(drawn))
}
