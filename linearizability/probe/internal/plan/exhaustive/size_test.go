package exhaustive

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestBatchesGrowAsFarAsTheBrokerIsQuick(t *testing.T) {
	scripts := 0
	for _, batch := range allBatches(New(streamOptions(2))) {
		scripts += len(batch)
	}
	for each, grows := range map[time.Duration]bool{time.Millisecond: true, 5 * time.Second: false} {
		p, played := New(streamOptions(2)), 0
		p.BeginSmall()
		for batch := p.Next(); batch != nil; batch = p.Next() {
			require.True(t, played > 0 || len(batch) <= firstTopics)
			took := time.Duration(0)
			for _, c := range batch {
				took += time.Duration(c.queue.lane.topic.Weight(c)) * each
			}
			p.Played(batch, took)
			played += len(batch)
		}
		require.Equal(t, grows, p.size == p.Topics, p.size)
		require.Equal(t, scripts, played)
	}
}
