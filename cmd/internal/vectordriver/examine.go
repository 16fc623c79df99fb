package vectordriver

import (
	"context"
	"fmt"
	"slices"

	"purgelab/linearizability/powerfs"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
)

// This file asks a log on the driver's disk what no case does: whether it uses its directory, and when it begins a new file.

const (
	// maxSegmentBytes is the size of the largest segment that padded messages fill.
	maxSegmentBytes = 4 * maxPadding
	// maxShortMessages is the number of short messages in the largest segment that the cases fill by themselves.
	maxShortMessages = 8
)

func (d *directory) examine(ctx context.Context, suite string) examination {
	t := &trial{dir: d, ctx: ctx, suite: suite}
	if t.storesElsewhere() {
		return examination{storesElsewhere: true}
	}
	segment := t.segmentBytes()
	found := examination{rolls: t.rolled}
	if len(t.messages) > maxShortMessages {
		defer d.restartAdapter(ctx)
	}
	// Two messages fill a segment. If a batch must fit into one, four do.
	for _, bytes := range []int{min(segment*5/8, maxPadding), segment / 4} {
		if bytes > 0 && t.rollsWith(bytes) {
			found.rollingPadding = bytes
			break
		}
	}
	return found
}

// restartAdapter ends an adapter that has been sent long messages. Those may have overflowed a buffer of its own, after
// which its replies would no longer match the requests. The next request starts it again.
func (d *directory) restartAdapter(ctx context.Context) {
	if process, ok := d.log.(*Process); ok {
		_ = d.closeLog(ctx, subject) // nothing reads its disk again
		process.Close()
	}
}

// A trial sends requests that belong to no case. After one has failed, it sends none until the next create.
type trial struct {
	dir   *directory
	ctx   context.Context
	suite string

	failed   bool
	ops      int
	messages []string
	// rolled is set once an append other than the first has created a file.
	rolled bool
}

func (t *trial) create(p padding) {
	t.failed, t.ops, t.messages, t.rolled = false, 0, nil, false
	t.dir.begin(runSetup{padding: p, studies: true})
	t.ask(adapter.Request{Do: adapter.Create, Suite: t.suite}, aim{})
}

func (t *trial) ask(q adapter.Request, at aim) (adapter.Reply, observation) {
	if t.failed {
		return adapter.Reply{}, observation{}
	}
	reply, seen, err := t.dir.ask(t.ctx, q, at)
	t.failed = err != nil || reply.Result != adapter.OK
	return reply, seen
}

// append appends a batch whose messages each end with the given text.
func (t *trial) append(count int, text string) {
	first := len(t.messages)
	for i := range count {
		t.messages = append(t.messages, fmt.Sprint("m", first+i, text))
	}
	t.ops++
	op := adapter.Op{Number: t.ops, Kind: vectors.Append, Messages: t.messages[first:], Incarnation: 1}
	_, seen := t.ask(adapter.Request{Do: adapter.Apply, Op: &op}, aim{})
	t.rolled = t.rolled || !t.failed && first > 0 && seen.createdFile
}

// reopen restarts the log after a checkpoint, and reports whether it has all its messages.
func (t *trial) reopen(crash crashChoice) bool {
	t.ask(adapter.Request{Do: adapter.Checkpoint}, aim{})
	t.ask(adapter.Request{Do: adapter.Crash, Power: new(false)}, aim{crash: crash})
	t.ask(adapter.Request{Do: adapter.Recover, Journal: []adapter.Op{}, Lost: new(false)}, aim{})
	reply, _ := t.ask(adapter.Request{Do: adapter.GetView}, aim{})
	return reply.View != nil && slices.Equal(reply.View.Messages, t.messages)
}

// storesElsewhere appends a message, and then opens the directory as it was before. If a request fails, the cases show that too.
func (t *trial) storesElsewhere() bool {
	t.create(padding{})
	if t.failed || t.dir.host.WriteBack() != nil {
		return false
	}
	empty := powerfs.Aftermath{Disk: t.dir.machines[subject].disk.Snapshot()}
	t.append(1, "")
	return t.reopen(crashChoice{fixed: empty})
}

// segmentBytes appends ever longer messages, and returns the bytes before the one that has created a file. That is the
// size of a segment, within a quarter. It returns 0 if short messages fill a segment, or if the log begins no new file.
func (t *trial) segmentBytes() int {
	t.create(padding{})
	for range maxShortMessages {
		t.append(1, "")
	}
	written := 2 * maxShortMessages
	for !t.rolled && !t.failed && written <= maxSegmentBytes*5/4 {
		bytes := min(written/4, maxPadding)
		t.append(1, randomText()[:bytes])
		if t.rolled {
			return written
		}
		written += bytes
	}
	return 0
}

// rollsWith reports whether the log takes batches of padded messages, and begins a new file for them.
func (t *trial) rollsWith(bytes int) bool {
	t.create(padding{bytes: bytes})
	for _, count := range []int{3, 3, 1} {
		t.append(count, "")
	}
	return t.rolled && !t.failed
}
