package fault

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs/powerfs"
	"purgelab/linearizability/probe/internal/adapter"
)

func TestOnlyPeriodicCallsAreIgnored(t *testing.T) {
	beat, sync := powerfs.Call{Kind: powerfs.Write, Path: "1.wal", Bytes: 8}, powerfs.Call{Kind: powerfs.Fsync, Path: "1.wal"}
	record := powerfs.Call{Kind: powerfs.Write, Path: "1.wal", Bytes: 40}
	idle := periodicCalls{shapeOf(beat): {8}, shapeOf(sync): {0}}
	var counted []powerfs.Call
	ignores := idle.filter(powerfs.Selector{})
	for _, c := range []powerfs.Call{beat, sync, record, sync, beat, sync} {
		if !ignores(c) {
			counted = append(counted, c)
		}
	}
	require.Equal(t, []powerfs.Call{record, sync}, counted)
	require.False(t, idle.filter(powerfs.Selector{Kind: powerfs.Fsync, Pattern: "*.wal"})(sync), "a script may name a periodic call")
}

func TestWorkThatMovesFromTopicToTopicIsNotPeriodic(t *testing.T) {
	topic := adapter.TopicPrefix
	found := findPeriodic(func() [][]powerfs.Call {
		topic += "a"
		return [][]powerfs.Call{{{Kind: powerfs.Write, Path: "alive"}, {Kind: powerfs.Write, Path: topic + "/state"}}}
	})
	require.Equal(t, []string{"write alive"}, found.names())
}
