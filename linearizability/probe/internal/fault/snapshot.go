package fault

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"syscall"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/traffic"
)

// These values of Event.Fault are what can happen while one node is down.
const (
	// Snapshot makes the running nodes discard the log that the stopped one would need.
	Snapshot = "snapshot"
	// KillCatchUp starts the stopped node, and kills it while it catches up.
	KillCatchUp = "kill-catch-up"
)

const (
	// snapshotTimeout bounds the attempts of Snapshots.Request.
	snapshotTimeout = time.Minute
	// A node is killed when its log shows the catch-up of one in killShare topics. Otherwise it is killed catchUpTime
	// after its log has last grown, and at the latest after maxCatchUpTime.
	killShare                   = 4
	catchUpTime, maxCatchUpTime = 3 * time.Second, 20 * time.Second
)

var errNoSnapshots = adapter.Setup(errors.New("the probe cannot make this broker take a snapshot"))

// transfer is a snapshot from which a node has yet to catch up.
type transfer struct {
	Event
	adapter.Snapshots
	node int
	// logged is the size of that node's log when it was stopped.
	logged int64
}

// together runs an action once for all topics of a broker.
type together func(ctx context.Context, action func() error) error

func alone(_ context.Context, action func() error) error { return action() }

// Snapshot makes the running nodes discard their log. The active fault must have stopped one node. If the broker
// needs a deletion for that, the caller sends it. EndTransfer must follow when the node has caught up.
func (n *Nemesis) Snapshot(ctx context.Context) error { return n.snapshot(ctx, alone) }

// Snapshot is like Nemesis.Snapshot, but waits for the other members.
func (m *Member) Snapshot(ctx context.Context) error { return m.own.snapshot(ctx, m.meet) }

func (n *Nemesis) snapshot(ctx context.Context, once together) error {
	b, ok := adapter.AsSnapshotting(n.Broker)
	if !ok || len(n.victims) != 1 {
		return errNoSnapshots
	}
	n.EndTransfer()
	t := &transfer{Event: Event{Fault: Snapshot}, Snapshots: b.Snapshots(), node: n.victims[0]}
	running := slices.Delete(n.Choose(ctx, All), t.node, t.node+1)
	t.Nodes, t.logged = nodeNames(running), n.Cluster.LogSize(t.node)
	t.From = n.Recorder.Fault(Snapshot, t.victims())
	err := errors.Join(t.request(ctx), once(ctx, func() error {
		// A node's snapshot covers only what it knows to be committed.
		if !t.ByRestart || !traffic.Sleep(ctx, t.CommitDelay) {
			return ctx.Err()
		}
		_, err := n.Cluster.Stop(ctx.Done(), running, syscall.SIGTERM)
		return cmp.Or(err, n.Cluster.Start(running))
	}))
	t.To, t.Effect, n.transfer = n.now(), err == nil, t
	return err
}

// request repeats Snapshots.Request, if the broker has one, until it succeeds.
func (t *transfer) request(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, snapshotTimeout)
	defer cancel()
	for t.Request != nil {
		err = t.Request(ctx, []int{t.node})
		if err == nil || errors.Is(err, adapter.ErrProtocol) || !traffic.Sleep(ctx, watchInterval) {
			break
		}
	}
	return err
}

// KillCatchUp starts the node that needs the latest Snapshot, and kills it while it catches up. The fault stays active.
func (n *Nemesis) KillCatchUp(ctx context.Context) error {
	return n.killCatchUp(ctx, alone, func() int { return 1 })
}

// KillCatchUp is like Nemesis.KillCatchUp, but waits for the other members.
func (m *Member) KillCatchUp(ctx context.Context) error {
	return m.own.killCatchUp(ctx, m.meet, func() int { return m.group.members })
}

func (n *Nemesis) killCatchUp(ctx context.Context, once together, topics func() int) error {
	t := n.transfer
	e := Event{Fault: KillCatchUp, Nodes: nodeNames(n.victims)}
	e.From = n.Recorder.Fault(KillCatchUp, e.victims())
	err := once(ctx, func() error {
		from := n.Cluster.LogSize(t.node)
		if err := n.Cluster.Start(n.victims); err != nil {
			return err
		}
		n.awaitCatchUps(ctx, from, 1+topics()/killShare)
		err := errors.Join(n.Cluster.Exited()...)
		n.Cluster.Stop(ctx.Done(), n.victims, syscall.SIGKILL)
		return err
	})
	e.To, e.Effect = n.now(), err == nil
	n.Record(e)
	return err
}

// awaitCatchUps follows the returning node's log from an offset, until it shows a number of catch-ups.
func (n *Nemesis) awaitCatchUps(ctx context.Context, from int64, wanted int) {
	ctx, cancel := context.WithTimeout(ctx, maxCatchUpTime)
	defer cancel()
	t := n.transfer
	for grown := time.Now(); wanted > 0 && time.Since(grown) < catchUpTime && traffic.Sleep(ctx, time.Millisecond); {
		text := n.Cluster.LogFrom(t.node, from)
		if text = text[:bytes.LastIndexByte(text, '\n')+1]; len(text) > 0 {
			grown, from, wanted = time.Now(), from+int64(len(text)), wanted-t.catchUps(text, "")
		}
	}
}

// catchUps counts the lines of a log that show a catch-up by snapshot, and name a topic.
func (t *transfer) catchUps(log []byte, topic string) (n int) {
	for line := range bytes.Lines(log) {
		if t.LogText != "" && bytes.Contains(line, []byte(t.LogText)) && bytes.Contains(line, []byte(topic)) {
			n++
		}
	}
	return n
}

// EndTransfer records the latest Snapshot, if there is one, and whether the node has used it.
func (n *Nemesis) EndTransfer() {
	t := n.transfer
	if t == nil {
		return
	}
	if n.transfer = nil; t.LogText != "" {
		t.CaughtUp = new(t.catchUps(n.Cluster.LogFrom(t.node, t.logged), t.LogTopic) > 0)
	}
	n.Record(t.Event)
}

// EndTransfer is like Nemesis.EndTransfer.
func (m *Member) EndTransfer() { m.own.EndTransfer() }

// lagBehindSnapshot takes a snapshot in a random workload, if the broker can, and lets the stopped node miss further purges.
func (n *Nemesis) lagBehindSnapshot(ctx, stop context.Context) error {
	if !n.Traffic.Has(adapter.Snapshot) || stop.Err() != nil {
		return nil
	}
	err := n.Snapshot(ctx)
	if err == nil {
		holdForPurges(stop, n)
	}
	return err
}
