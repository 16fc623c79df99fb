package invariant

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/model/op"
)

func TestPurgeMustSurviveIfEveryDiskHasItOrAClientHasSeenIt(t *testing.T) {
	purge := &op.Request{Kind: op.Purge, Intent: 5}
	read := &op.Request{Kind: op.ListOffsets, Which: op.LatestOffset}
	for name, x := range map[string]struct {
		answered *op.Request // in generation 5
		recorded []op.Generation
		want     op.Generation
	}{
		"on every disk":          {nil, []op.Generation{5, 5, 5}, 5},
		"on one disk":            {nil, []op.Generation{5, 4, 3}, 3},
		"acknowledged":           {purge, []op.Generation{5, 4, 4}, 5},
		"seen by a read":         {read, []op.Generation{5, 4, 4}, 5},
		"seen, and on no disk":   {purge, []op.Generation{4, 3, 3}, 4},
		"without a disk to read": {purge, nil, 0},
	} {
		t.Run(name, func(t *testing.T) {
			c := New(3, 3, 1)
			if x.answered != nil {
				c.Invoked(0, x.answered)
				c.Returned(1, 0, x.answered, &op.Reply{Position: op.Position{Incarnation: 1, Generation: 5}, Found: true})
			}
			c.SequenceLost(2, 0, 1, x.recorded...)
			require.Equal(t, x.want, c.ResumesIn(1))
			c.SequenceLost(3, 1, 2, x.recorded...)
			require.Equal(t, x.want, c.ResumesIn(2), "after a second power loss")
		})
	}
}
