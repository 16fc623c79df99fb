package invariant

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/meta"
	"purgelab/impl/replica"
	"purgelab/impl/storage/engine"
	"purgelab/model/op"
)

// withoutIntents is a replica that knows of no purge intent.
type withoutIntents struct{ subject }

func (*withoutIntents) Intents() []replica.Intent { return nil }

// Machine 2 is given intent 1, and then rejoins as a member with an empty log.
func TestNewMemberMayLackOnlyTheIntentsThatItsOwnMachineHasSettled(t *testing.T) {
	for settledBy, forgotten := range map[int]bool{1: true, 2: false} {
		c := New(3, 1, 1)
		a := c.Audit(replica.Ordered, 1)
		tick := func(id int, member uint64, settled op.Generation) {
			m := &withoutIntents{subject{v: replica.View{ID: id, Member: member, Facts: engine.Facts{Settled: settled}}}}
			a.Ticked(1, id, 0, m, []meta.Intent{{Generation: 1}}, false)
		}
		tick(settledBy, uint64(settledBy), 1)
		require.Empty(t, c.Violations())
		tick(2, 0x102, 0)
		require.Equal(t, forgotten, len(c.Violations()) > 0, "settled by machine %d", settledBy)
	}
}
