package node

import (
	"context"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/impl/consensus"
	"purgelab/impl/replica"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

var appendOne = &op.Request{Kind: op.Append, Payloads: []op.Payload{"x"}}

func eventually(t *testing.T, holds func() bool) {
	t.Helper()
	require.Eventually(t, holds, time.Minute, time.Millisecond)
}

// sole formats and opens the only replica of a partition, and waits until it leads.
func sole(t *testing.T, o *Options) *Node {
	o.Replica.ID, o.Replica.Members = 1, []int{1}
	require.NoError(t, Format(*o))
	n, err := Open(*o)
	require.NoError(t, err)
	t.Cleanup(n.Kill)
	eventually(t, func() bool { return n.State().View.Role == consensus.Leader })
	return n
}

// unanswered returns the number of entries in the node's table of unanswered calls, and the calls
// and bytes that count against its limits.
func unanswered(n *Node) [3]int {
	n.calls.mu.Lock()
	defer n.calls.mu.Unlock()
	return [3]int{len(n.calls.byToken), n.calls.count, n.calls.bytes}
}

func TestUndecodableMessageIsDropped(t *testing.T) {
	o := options(t)
	n := sole(t, &o)
	valid, err := AppendMessage(nil, &replica.Message{From: 2, To: 1, Incarnation: 1})
	require.NoError(t, err)
	for _, b := range [][]byte{nil, {2}, valid[:wireHeader], append(valid[:wireHeader-1:wireHeader-1], formRaft, 0xff), valid} {
		n.receive(b)
	}
	a, err := n.Do(context.Background(), appendOne)
	require.NoError(t, err)
	require.Equal(t, op.OK, a.Reply.Code)
}

func TestSendDoesNotHoldTheLock(t *testing.T) {
	o := options(t)
	sending, release := make(chan struct{}, 1), make(chan struct{})
	o.Replica.ID, o.Replica.Members, o.Replica.ElectionTicks = 1, []int{1, 2, 3}, 10
	o.Send = func(*replica.Message) {
		select {
		case sending <- struct{}{}:
		default:
		}
		<-release
	}
	require.NoError(t, Format(o))
	n, err := Open(o)
	require.NoError(t, err)
	defer n.Kill()
	defer close(release)
	<-sending
	eventually(t, func() bool {
		_, err := n.View()
		return err == nil
	})
}

func TestOverloadIsRefusedAndCancelledCallsAreReleased(t *testing.T) {
	o := options(t)
	n := sole(t, &o)
	cancelled, cancel := context.WithCancel(context.Background())
	cancel()
	code := func(c *Call) op.Code {
		a, err := c.Wait(context.Background())
		require.NoError(t, err)
		return a.Reply.Code
	}
	large := &op.Request{Kind: op.Append, Payloads: []op.Payload{op.Payload(strings.Repeat("x", MaxCallBytes/2))}}
	n.look(func(*replica.Replica) { // the replica takes nothing meanwhile
		calls := []*Call{n.Submit(large)}
		require.Equal(t, op.Transient, code(n.Submit(large)))
		for len(calls) < MaxCalls {
			calls = append(calls, n.Submit(appendOne))
		}
		for _, c := range calls {
			_, err := c.Wait(cancelled)
			require.ErrorIs(t, err, context.Canceled)
		}
		require.Equal(t, op.Transient, code(n.Submit(appendOne)), "cancelled calls count while they are queued")
	})
	eventually(t, func() bool { return unanswered(n) == [3]int{} })
	require.Equal(t, op.OK, code(n.Submit(appendOne)))
	require.EqualValues(t, 1, n.State().View.Facts.End)
}

func TestCallsEndWithTheLeadership(t *testing.T) {
	p := partition(t, options(t), 3)
	put(t, p, "a")
	id := p.Leader()
	n := p.Replica(id)
	var waited, forgotten *Call
	n.look(func(*replica.Replica) { // the leader cannot notice in between that it is alone
		p.Kill(id%3 + 1)
		p.Kill((id+1)%3 + 1)
		waited, forgotten = n.Submit(appendOne), n.Submit(appendOne)
	})
	_, err := waited.Wait(context.Background())
	require.ErrorIs(t, err, ErrLeadershipLost)
	<-forgotten.done
	require.Equal(t, [3]int{}, unanswered(n))
}

func TestFormatTakesTheLock(t *testing.T) {
	o := options(t)
	sole(t, &o)
	o.Dir = "other"
	require.ErrorContains(t, Format(o), "in use by another replica")
	require.NoDirExists(t, filepath.Join(o.Root, o.Dir))
}

func TestFailedSyncNeedsAReboot(t *testing.T) {
	o := options(t)
	var broken atomic.Bool
	o.Replica.BootID, o.Disk = 1, func(real vfs.FS) vfs.FS { return brokenSync{real, &broken} }
	n := sole(t, &o)
	_, err := n.Do(context.Background(), appendOne)
	require.NoError(t, err)
	broken.Store(true)
	_, err = n.Do(context.Background(), appendOne)
	require.ErrorIs(t, err, ErrSyncFailed)
	<-n.Done()
	require.Empty(t, n.disk.files, "a failed replica leaves no file open")

	o.Disk = nil
	_, err = Open(o)
	require.ErrorIs(t, err, ErrSyncFailed)
	require.ErrorIs(t, Format(o), ErrSyncFailed)
	o.Replica.BootID = 2
	n, err = Open(o)
	require.NoError(t, err)
	require.NoError(t, n.Close())
}

func TestBootID(t *testing.T) {
	_, hidden := os.Stat("/proc/sys/kernel/random")
	known := runtime.GOOS == "darwin" || runtime.GOOS == "linux" && hidden == nil
	first := BootID()
	require.Equal(t, known, first != 0)
	require.Equal(t, first, BootID())
}
