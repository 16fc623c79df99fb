package listen

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestStalledResponsesAreEvictedOldestFirst(t *testing.T) {
	budget, now := NewBudget(100), time.Now()
	budget.now = func() time.Time { return now }
	working := budget.Lease()
	require.NoError(t, working.Grow(10))
	var aborted []int
	var responses []*Lease
	for i := range 3 {
		l := budget.Lease()
		require.NoError(t, l.Grow(30))
		l.Sending(func() { aborted = append(aborted, i) })
		responses = append(responses, l)
	}
	request := budget.Lease()
	require.ErrorIs(t, request.Grow(1), ErrOverloaded, "no response has stalled yet")

	now = now.Add(stalled)
	require.ErrorIs(t, request.Grow(91), ErrOverloaded)
	require.Empty(t, aborted, "an eviction that cannot help")
	require.NoError(t, request.Grow(31))
	require.Equal(t, []int{0, 1}, aborted)

	for _, l := range responses {
		l.Release()
	}
	require.EqualValues(t, 41, budget.Used())
	require.ErrorIs(t, request.Grow(60), ErrOverloaded)
	require.Equal(t, []int{0, 1}, aborted, "a released response")
}

func TestSpareBytesLeaveRoomForOthers(t *testing.T) {
	const limit, record = 1 << 20, 100
	budget := NewBudget(limit)
	var sizes []int
	for range 200 {
		l, size := budget.Lease(), 0
		for l.GrowSpare(3 * record) {
			size += record
		}
		l.Shrink(size)
		sizes = append(sizes, size)
	}
	require.InDelta(t, limit/16, sizes[0], record)
	require.Greater(t, sizes[12], sizes[0]/4)
	require.NoError(t, budget.Lease().Grow(limit/4))
}

// upload returns the lease of a request of which sent bytes have arrived, and a flag that its eviction sets.
func upload(t *testing.T, c *Client, sent int) (*Lease, *bool) {
	l, aborted := c.Lease(), new(false)
	l.Receiving(func() { *aborted = true })
	_, err := l.Read(bytes.NewReader(make([]byte, sent)), sent)
	require.NoError(t, err)
	return l, aborted
}

func TestUploadsLeaveRoomAndCannotBlockEachOther(t *testing.T) {
	const mib = 1 << 20
	budget, now := NewBudget(8*mib), time.Now()
	budget.now = func() time.Time { return now }
	more := func(l *Lease, n int) error {
		_, err := l.Read(bytes.NewReader(make([]byte, n)), n)
		return err
	}
	steady, steadyAborted := upload(t, budget.Client(), mib)
	trickling, tricklingAborted := upload(t, budget.Client(), 2*mib)
	late, _ := upload(t, budget.Client(), 0)
	require.ErrorIs(t, more(late, 2*mib), ErrOverloaded)
	require.EqualValues(t, 3*mib, budget.Used(), "a refused upload holds nothing")
	complete := budget.Lease()
	require.NoError(t, complete.Grow(4*mib))
	complete.Release()

	now = now.Add(stalled)
	require.NoError(t, more(steady, progressBytes))
	require.NoError(t, more(trickling, 100))
	require.NoError(t, more(late, 2*mib))
	require.Equal(t, []bool{false, true}, []bool{*steadyAborted, *tricklingAborted})
	require.ErrorIs(t, trickling.Received(), ErrEvicted)
	require.NoError(t, steady.Received())
	for _, l := range []*Lease{steady, trickling, late} {
		l.Release()
	}
	require.Zero(t, budget.usage)
}

func TestRequestsBehindAnUnreadResponseAreEvictedWithIt(t *testing.T) {
	budget, now := NewBudget(100), time.Now()
	budget.now = func() time.Time { return now }
	client, aborted := budget.Client(), false
	first, queued := client.Lease(), client.Lease()
	require.NoError(t, queued.Grow(90))
	first.Sending(func() { aborted = true })

	now = now.Add(stalled)
	require.NoError(t, budget.Lease().Grow(50))
	require.True(t, aborted)
	require.ErrorIs(t, queued.Grow(1), ErrEvicted)
	first.Release()
	queued.Release()
	require.EqualValues(t, 50, budget.Used())
}
