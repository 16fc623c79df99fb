package text

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPhrases(t *testing.T) {
	require.Equal(t, "1 property", Plural(1, "property"))
	require.Equal(t, "22 properties", Plural(22, "property"))
	require.Equal(t, "2 histories", Plural(2, "history"))
	require.Equal(t, "2 keys", Plural(2, "key"))
	require.Equal(t, "0 replicas", Plural(0, "replica"))
	require.Equal(t, "gone", Reason("NoFreshLoss", "NoFreshLoss: gone"))
	require.Equal(t, "gone", Reason("Linearizable", "gone"))
	require.Empty(t, OtherSeeds([]uint64{4}, 4))
}
