package external

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
)

func TestSmallBatchHasOneProcessForEachNode(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		open, release := newPool()
		reached := map[int]bool{}
		for range 3 {
			b, err := open(adapter.Config{Addrs: make([]string, nodes)})
			require.NoError(t, err)
			reached[b.(*broker).worker.node] = true
		}
		release()
		require.Len(t, reached, nodes)
	}
}
