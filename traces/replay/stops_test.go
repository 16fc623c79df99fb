package replay

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/host"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/storage/corrupt"
	"purgelab/traces/behaviours"
)

// eventLog keeps the events of a group.
type eventLog struct {
	unwatched
	events *[]observe.Event
}

func (t eventLog) Observe(e observe.Event) { *t.events = append(*t.events, e) }

// When a boot fails, the driver simulates a power loss and reports it to its observer, both in a
// group and for a single replica.
func TestStopsInBoot(t *testing.T) {
	var events []observe.Event
	g := &group{design: replica.Ordered, watch: eventLog{events: &events}}
	require.NoError(t, g.begin(3))
	v := &GroupDrive{g: g, table: &Groups[0], tokens: readToken}
	of := func(a observe.Action) *behaviours.Act {
		return &behaviours.Act{Event: observe.Event{Action: a, Replica: 2}, With: map[string]any{"r": "r2"}}
	}
	require.NoError(t, v.Take(of(observe.ProcessCrash)))
	host.Trigger{Nth: 1}.Arm(g.members[2].Disk)
	events = nil
	err := v.Take(of(observe.Boot))
	require.True(t, Stopped(err), "%v", err)
	require.ErrorContains(t, err, "replica 2: ")
	require.Equal(t, []observe.Event{{Action: observe.PowerLoss, Replica: 2}}, events)
	require.Nil(t, v.Member(2))

	alone, err := NewDrive(replica.Ordered, replica.Variants{}, replica.Policy{}, 0, eventLog{events: &events})
	require.NoError(t, err)
	host.Trigger{Nth: 1}.Arm(alone.d.Disk)
	events = nil
	err = alone.Take(&behaviours.Act{Event: observe.Event{Action: observe.Boot}})
	require.True(t, Stopped(err), "%v", err)
	require.Equal(t, []observe.Event{{Action: observe.PowerLoss}}, events)
}

// An action that could not be performed yields ErrNotTaken, which does not count as a replica that
// stopped by itself. Other errors are returned unchanged.
func TestOutcome(t *testing.T) {
	for _, err := range []error{&notTaken{observe.Boot}, errDown, &Difference{}, errRefused} {
		require.ErrorIs(t, outcome(err), ErrNotTaken)
		require.False(t, Stopped(outcome(err)))
	}
	broken := errors.New("the disk cannot be read")
	require.Equal(t, broken, outcome(broken))
	require.NoError(t, outcome(nil))
}

// When a replica stops on corruption, the driver simulates a process crash. A power loss could
// discard the corrupt data and so hide it.
func TestStopsAtDamage(t *testing.T) {
	require.EqualValues(t, observe.ProcessCrash, endOf(&stopped{1, &corrupt.Error{}}))
	require.EqualValues(t, observe.PowerLoss, endOf(&stopped{1, &replica.DiskError{}}))
}
