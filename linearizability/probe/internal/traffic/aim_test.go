package traffic

import (
	"testing"

	"github.com/stretchr/testify/require"

	_ "purgelab/internal/seeds"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

func TestBookmarkKillsAimAtReplacements(t *testing.T) {
	traffic := New(nil, &adapter.Profile{Semantics: "restart"}, nil, Options{})
	store := func(key string, at int64) *operation.Op {
		return &operation.Op{F: operation.StoreBookmark, Ask: operation.Ask{Key: key, At: operation.At(at)}}
	}
	appendTwo := &operation.Op{
		F: operation.Append, Ask: operation.Ask{Payloads: []op.Payload{"a", "b"}}, Answer: operation.Answer{Position: operation.At(0)},
	}
	traffic.generator.learn(appendTwo)
	require.Equal(t, AnyWrite, traffic.aimOf(store("c", 1)), "the first store has nothing to lose")

	traffic.generator.learn(store("c", 0))
	require.Equal(t, AtBookmark, traffic.aimOf(store("c", 1)))
	require.Equal(t, AnyWrite, traffic.aimOf(store("c", 2)), "the broker refuses a bookmark at the end")
	require.Equal(t, AnyWrite, traffic.aimOf(store("d", 1)))

	purge := &operation.Op{F: operation.Purge}
	require.Equal(t, AtPurge, traffic.aimOf(purge))
	traffic.generator.learn(purge)
	traffic.generator.learn(appendTwo)
	require.Equal(t, AnyWrite, traffic.aimOf(store("c", 1)), "the purge deleted the bookmark")
}
