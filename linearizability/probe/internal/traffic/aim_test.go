package traffic

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/foreign"
	"purgelab/linearizability/probe/internal/target"
	_ "purgelab/linearizability/seeds" // accepts -seeds
	"purgelab/model/op"
)

func TestBookmarkKillsAimAtReplacements(t *testing.T) {
	traffic := New(nil, &target.Profile{Semantics: "restart"}, nil, Options{})
	store := func(key string, at int64) *foreign.Op {
		return &foreign.Op{F: foreign.StoreBookmark, Ask: foreign.Ask{Key: key, At: foreign.At(at)}}
	}
	appendTwo := &foreign.Op{
		F: foreign.Append, Ask: foreign.Ask{Payloads: []op.Payload{"a", "b"}}, Answer: foreign.Answer{Position: foreign.At(0)},
	}
	traffic.generator.learn(appendTwo)
	require.Equal(t, AnyWrite, traffic.aimOf(store("c", 1)), "the first store has nothing to lose")

	traffic.generator.learn(store("c", 0))
	require.Equal(t, AtBookmark, traffic.aimOf(store("c", 1)))
	require.Equal(t, AnyWrite, traffic.aimOf(store("c", 2)), "the broker refuses a bookmark at the end")
	require.Equal(t, AnyWrite, traffic.aimOf(store("d", 1)))

	purge := &foreign.Op{F: foreign.Purge}
	require.Equal(t, AtPurge, traffic.aimOf(purge))
	traffic.generator.learn(purge)
	traffic.generator.learn(appendTwo)
	require.Equal(t, AnyWrite, traffic.aimOf(store("c", 1)), "the purge deleted the bookmark")
}
