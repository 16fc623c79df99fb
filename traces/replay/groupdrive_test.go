package replay

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/model/op"
	"purgelab/traces/behaviours"
)

// unwatched is a watcher that ignores all events.
type unwatched struct{}

func (unwatched) Observe(observe.Event)                           {}
func (unwatched) Booted(int, *replica.Replica)                    {}
func (unwatched) Stepped(int, *replica.Replica, []replica.Answer) {}
func (unwatched) Asked(uint64, *op.Request)                       {}
func (unwatched) Ending(op.Incarnation)                           {}
func (unwatched) Forced()                                         {}
func (unwatched) Served(int, []byte)                              {}
func (unwatched) Promised(int, op.Number)                         {}

// The text form of an action holds everything that is needed to perform it. A replica group that is
// driven by that text alone follows the behaviour, and afterwards converges, starting a new
// incarnation if it needs one.
func TestLedByWords(t *testing.T) {
	skipIfShort(t)
	for _, c := range []struct {
		model string
		count int
	}{
		{"sim-ordered-group", 15}, {"sim-ordered-group-succession", 30}, {"sim-ordered-group-succession-messages", 15},
		{"sim-ordered-group-rejoin", 15}, {"sim-advance-group-succession", 15}, {"sim-transfer-group", 15},
		{"sim-reset-record-group", 15}, {"sim-transfer-reset-group", 15},
		{"sim-agreed-log", 20}, {"sim-agreed-log-persisted", 10},
	} {
		t.Run(c.model, func(t *testing.T) {
			began := 0
			for _, b := range drawn(t, c.model, c.count) {
				driveByText(t, b, len(b.Acts))
				if i := slices.IndexFunc(b.Acts, func(a behaviours.Act) bool { return a.Action == observe.NewIncarnation }); i > 0 {
					in, _ := driveByText(t, b, i).Incarnation()
					require.Equal(t, op.Incarnation(2), in, "behaviour %d, after act %d", b.Number, i-1)
					began++
				}
			}
			require.Equal(t, strings.Contains(c.model, "succession") || c.model == "sim-agreed-log", began > 0)
		})
	}
}

// driveByText drives a group through the first upTo actions of b and lets it settle.
func driveByText(t *testing.T, b *behaviours.Behaviour, upTo int) *GroupDrive {
	design, err := replica.ParseDesign(b.Design)
	require.NoError(t, err)
	v, err := NewGroupDrive(b.Replicas, design, PolicyOf(b), 0, hasTransfers(b), unwatched{})
	require.NoError(t, err)
	if isAgreed(b) {
		v.Agree()
	}
	for i := range b.Acts[1:upTo] {
		a := &b.Acts[i+1]
		complete, state, err := v.table.selfContained(a)
		require.NoError(t, err)
		words := Words(complete)
		read, at, err := Action(strings.Fields(words), b.Design, b.Replicas)
		require.NoError(t, err, "%s: word %d", words, at)
		if err = v.Take(read); a.Action == observe.Answer { // a replica cannot confirm its leadership here
			continue
		}
		require.NoError(t, err, "behaviour %d, act %d: %s", b.Number, i+1, words)
		diff := state.compare(v.g)
		require.Nil(t, diff, "behaviour %d, act %d: %s: %v", b.Number, i+1, words, diff)
	}
	require.NoError(t, v.Rest(), "behaviour %d, after act %d", b.Number, upTo-1)
	return v
}
