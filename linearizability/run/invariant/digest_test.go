package invariant

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/consensus"
)

// inGroup is a fake replica that also reports the members of its Raft group.
type inGroup struct {
	*subject
	members consensus.Membership
}

func (g *inGroup) Members() consensus.Membership { return g.members }

func TestReplicasAgreeAtAnOp(t *testing.T) {
	for want, change := range map[string]func(*inGroup){
		"":                            func(*inGroup) {},
		"the members are":             func(g *inGroup) { g.members.Learners = []uint64{3} },
		"the last settled purge is 2": func(g *inGroup) { g.v.Facts.Settled = 2 },
		"the last timestamp is 5":     func(g *inGroup) { g.v.Facts.LastTimestamp = 5 },
	} {
		c := watched(story())
		members := consensus.Membership{Voters: []uint64{1, 2}}
		c.Stepped(9, 1, 0, &inGroup{good(), members})
		second := &inGroup{good(), members}
		change(second)
		c.Stepped(9, 2, 0, second)
		if want == "" {
			require.Empty(t, c.Violations())
			continue
		}
		require.Len(t, c.Violations(), 1)
		require.Contains(t, c.Violations()[0].Text, want)
	}
}
