package external

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
)

func TestSmallBatchHasOneProcessForEachNode(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		open, release := newPool()
		reached := map[int]bool{}
		for range 3 {
			b, err := open(adapter.Config{Addrs: make([]string, nodes)})
			require.NoError(t, err)
			reached[b.(*broker).worker.node] = true
		}
		release()
		require.Len(t, reached, nodes)
	}
}

// pooled returns a topic of a pool whose adapter answers with the address of its node, and never answers "hang".
func pooled(t *testing.T, addrs ...string) *broker {
	open, release := newPool()
	t.Cleanup(release)
	const program = `while read -r line; do case $line in *hang*) ;; *) echo '{"type":"ok","value":'$PURGELAB_ADDR'}';; esac; done`
	b, err := open(adapter.Config{Addrs: addrs, Logs: t.TempDir(), Warn: t.Errorf, Command: []string{"sh", "-c", program}})
	require.NoError(t, err)
	return b.(*broker)
}

func TestSharedAdapterSendsARequestAboutANodeToThatNode(t *testing.T) {
	b := pooled(t, "0", "1", "2")
	for _, node := range []int{2, 1, 2, 0} {
		reached, err := b.askAbout(t.Context(), "elect", node)
		require.NoError(t, err)
		require.Equal(t, fmt.Sprint(node), string(reached))
		b.pinned.of(node).retire()
	}
}

func TestWaitForASharedAdapterIsNoTimeout(t *testing.T) {
	const timeout = 20 * time.Millisecond
	b := pooled(t, "0")
	// queue sends a request that gets its turn only when its timeout has passed, and meanwhile has run.
	queue := func(meanwhile func()) error {
		ctx, cancel := adapter.WithTimeout(t.Context(), timeout)
		defer cancel()
		b.worker.turn <- struct{}{}
		context.AfterFunc(ctx, func() { meanwhile(); <-b.worker.turn })
		_, err := b.request(ctx, 0, "hang", []byte("{}"))
		return err
	}
	err := queue(func() {})
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.NotErrorIs(t, err, adapter.ErrNoEffect, "the request was sent")

	err = queue(func() { b.worker.abandonedAt = time.Now().Add(time.Hour) })
	require.ErrorIs(t, err, adapter.ErrNoEffect)
	require.ErrorContains(t, err, "did not respond to an earlier hang")
}

func TestExtendMovesTheDeadlineAndKeepsTheCancellation(t *testing.T) {
	parent, interrupt := context.WithCancel(t.Context())
	expired, cancel := adapter.WithTimeout(parent, 0)
	defer cancel()
	extended, cancel := adapter.Extend(expired, time.Hour)
	defer cancel()
	require.NoError(t, extended.Err())
	interrupt()
	require.ErrorIs(t, extended.Err(), context.Canceled)
}
