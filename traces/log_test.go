package traces

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/model/op"
)

// An incarnation inherits from the last one that started, not from an abandoned one that
// replayed fewer ops.
func TestAbandonedIncarnationIsSkipped(t *testing.T) {
	tr := &Trace{Header: Header{Design: "ordered", Partitions: 1}}
	say := func(i op.Incarnation, e observe.Event) {
		e.Incarnation = i
		tr.Lines = append(tr.Lines, Line{Number: len(tr.Lines) + 2, Event: e})
	}
	for n := op.Number(2); n <= 5; n++ {
		say(0, observe.Event{Action: Commit, Op: n, Term: 1, Kind: "append", Count: 1})
	}
	say(2, observe.Event{Action: Commit, Op: 2, Term: 1, Kind: "append", Count: 1})
	say(3, observe.Event{Action: NewIncarnation, Op: 4, Count: 3, Key: "i1:g0:3"})
	a := logOf(tr, 0)
	require.Len(t, a.incarnations, 2)
	require.EqualValues(t, 3, a.incarnations[1].incarnation)
	require.EqualValues(t, 4, a.incarnations[1].kept)
	require.EqualValues(t, 2, a.of(2).incarnation, "its replicas are still validated at the local level")
	require.Equal(t, op.Incarnation(1), a.predecessor(tr.Lines[5].Event, 1))
}
