package replay

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/defect"
	"purgelab/impl/replica"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
)

func TestVectorAdapterFollowsALongLog(t *testing.T) {
	const appends = 300
	deletion := adapter.Op{Kind: vectors.DeleteRecords, Offset: appends - 1}
	purge := adapter.Op{Kind: vectors.Purge, Generation: 1}
	for name, c := range map[string]struct {
		suite    string
		variants replica.Variants
		removal  adapter.Op
		left     int
	}{
		"deletion":       {vectors.DeleteRecordsSuite, replica.Variants{}, deletion, 1},
		"purge":          {vectors.PurgeSuite, replica.Variants{}, purge, 0},
		"purge in place": {vectors.PurgeSuite, replica.Variants{InPlace: true}, purge, 0},
	} {
		t.Run(name, func(t *testing.T) {
			var none defect.Set
			answer := NewVectorAdapter(c.variants, none)
			ask := func(q adapter.Request) adapter.Reply {
				reply := answer(q)
				require.Equal(t, adapter.OK, reply.Result, "%s: %s", q.Do, reply.Why)
				return reply
			}
			ask(adapter.Request{Do: adapter.Create, Suite: c.suite})
			for n := 1; n <= appends; n++ {
				ask(adapter.Request{Do: adapter.Apply, Op: &adapter.Op{Number: n, Kind: vectors.Append, Messages: []string{fmt.Sprint("m", n)}}})
			}
			ask(adapter.Request{Do: adapter.Create, Replica: 1, Suite: c.suite})
			ask(adapter.Request{Do: adapter.Install, Replica: 1})
			require.Len(t, ask(adapter.Request{Do: adapter.GetView, Replica: 1}).View.Messages, appends)

			c.removal.Number = appends + 1
			ask(adapter.Request{Do: adapter.Apply, Op: &c.removal})
			ask(adapter.Request{Do: adapter.Checkpoint})
			require.Len(t, ask(adapter.Request{Do: adapter.GetView}).View.Messages, c.left)
		})
	}
}
