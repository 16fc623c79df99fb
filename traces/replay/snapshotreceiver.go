package replay

import (
	"cmp"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/transfer"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/faultfs"
	"purgelab/model/op"
	"purgelab/traces/behaviours"
)

// This file takes a single replica through a snapshot transfer. The driver's leader offers the
// state of a second replica that has applied the log up to a given op.

// incoming is the state of a snapshot transfer to the replica.
type incoming struct {
	state  snapshotPoint     // the staged snapshot; zero if there is none
	sender *transfer.Sender  // of the current offer, or nil
	asked  *transfer.Request // the replica's last request
	// An install also reboots the replica, but the specification has a separate Boot action.
	// The rebooted replica and its events are held back until then.
	installed *replica.Replica
	holding   bool
	withheld  []observe.Event
	leader    *driver // see Drive.ShowLeader; may be nil
}

// A snapshotPoint identifies a snapshot by its last op and, in the reset-record design, by its
// generation and floor (the last op that the purge removed).
type snapshotPoint struct {
	Op         int           `tla:"n"`
	Generation op.Generation `tla:"g"`
	Floor      int
}

// offeredBy returns which snapshot the leader offers to the replica, according to the parameters of
// TLA+ action a.
func offeredBy(a *localAct) snapshotPoint {
	if a.X != nil {
		return *a.X
	}
	return snapshotPoint{a.N, a.G, a.Floor}
}

// interrupted records that the replica stopped during a snapshot transfer. The data that it has
// received remains.
func (c *incoming) interrupted() {
	c.sender, c.asked, c.installed, c.holding, c.withheld = nil, nil, nil, false, nil
}

// withhold delays trace events so that they match the specification's order, and reports whether it
// has buffered e. A real replica installs a snapshot and restarts in one call, but the specification
// restarts it in a later Boot action. The install event and all later ones are buffered until then.
func (c *incoming) withhold(e observe.Event) bool {
	if c.holding = c.holding || e.Action == observe.CommitInstall; c.holding {
		c.withheld = append(c.withheld, e)
	}
	return c.holding
}

// release forwards to sink the trace events that have been buffered since a snapshot install, and
// stops buffering. The replica installs a snapshot and reopens itself in one step, but the
// specification takes two, so the events of the reopening wait for the second.
func (c *incoming) release(sink observe.Sink) {
	for _, e := range c.withheld {
		if sink != nil {
			sink.Observe(e)
		}
	}
	c.holding, c.withheld = false, nil
}

// offer makes the fake leader offer snapshot x to the replica for download. It returns an error unless the
// replica then emits the given trace event: StageManifest if it accepts, or RefuseTransfer.
func (d *driver) offer(x snapshotPoint, action observe.Action) error {
	if err := d.checkOp(x.Op, 0); err != nil {
		return err
	}
	s, m, err := d.offering(x)
	if err != nil {
		return err
	}
	if err := d.advanceLeader(x); err != nil {
		return err
	}
	d.reportOffer(m)
	return d.announce(s, m, action)
}

// announce offers the replica the snapshot that sender s has under manifest m; see offer.
func (d *driver) announce(s *transfer.Sender, m *transfer.Manifest, action observe.Action) error {
	if err := d.heartbeat(); err != nil {
		return err
	}
	// Announce an op beyond the log, so that only the manifest can reveal a stale
	// snapshot.
	above := op.Number(len(d.log)) + d.Replica.View().Last + 2
	snapshot := &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{
		Index: new(uint64(above)), Term: new(d.term), ConfState: &raftpb.ConfState{Voters: []uint64{self, leader}},
	}}
	if err := d.fromLeader(&raftpb.Message{Type: raftpb.MsgSnap.Enum(), Snapshot: snapshot}); err != nil {
		return err
	}
	d.incoming.asked = nil
	d.incoming.sender = s
	return d.expect(action, func() error { return d.deliverTransfer(&transfer.Message{Offer: m, ID: m.ID()}) })
}

// expect runs the callback, and returns an error unless the replica emits a trace event for the given
// TLA+ action meanwhile.
func (d *driver) expect(action observe.Action, take func() error) error {
	seen := len(d.events)
	if err := take(); err != nil {
		return err
	}
	if !slices.ContainsFunc(d.events[seen:], func(e observe.Event) bool { return e.Action == action }) {
		return &notTaken{action}
	}
	return nil
}

// deliverTransfer delivers a snapshot transfer message to the replica.
func (d *driver) deliverTransfer(m *transfer.Message) error {
	return d.step(replica.Input{Message: &replica.Message{From: leader, To: self, Incarnation: 1, Member: leader, Transfer: m}})
}

// resume restarts a snapshot download that a crash of the replica interrupted, by making the fake
// leader offer the same snapshot again. It does nothing if no download was interrupted.
func (d *driver) resume() error {
	if d.incoming.sender != nil || d.incoming.state.Op == 0 {
		return nil
	}
	return d.offer(d.incoming.state, observe.StageManifest)
}

func takeCommitElsewhere(d *driver, a *localAct) error {
	n := cmp.Or(a.N, len(d.log)+1)
	if err := d.checkOp(n, 1); err != nil {
		return err
	}
	r, err := a.O.request(n)
	if err != nil {
		return err
	}
	if err := d.commitAs(n, r); err != nil || d.design == replica.ResetRecord {
		return err
	}
	return d.advanceLeader(snapshotPoint{Op: len(d.log)})
}

func takeStageManifest(d *driver, a *localAct) error {
	if err := d.offer(offeredBy(a), observe.StageManifest); err != nil {
		return err
	}
	d.incoming.state = offeredBy(a)
	return nil
}

// takeCompact performs the TLA+ action Compact: it makes the replica delete the journal files that
// its checkpoint covers. It returns an error unless the journal then begins after op a.N.
func takeCompact(d *driver, a *localAct) error {
	if int(d.Replica.View().Last)-1 == a.N {
		if err := d.nextTerm(); err != nil {
			return err
		}
	}
	if err := d.step(replica.Input{Tick: true}); err != nil {
		return err
	}
	for range d.stepLimit() {
		if err := d.step(replica.Input{Work: true, Job: replica.Trim}); err != nil {
			return err
		}
	}
	fs := d.Disk.FS()
	dataDir, err := d.dataDirOn(fs)
	if err != nil {
		return err
	}
	first, err := d.firstOf(fs, dataDir)
	if err != nil {
		return err
	}
	if first != a.N {
		return &notTaken{a.Action}
	}
	return nil
}

func takeRefuseTransfer(d *driver, a *localAct) error {
	err := d.offer(offeredBy(a), observe.RefuseTransfer)
	d.incoming.sender = nil
	return err
}

// withImage runs the callback, and saves in d.image a copy of the disk from partway through it. If
// the next action is a crash, it uses that copy.
//
// Two labels of file system calls select the moment. withImage waits for a call labelled with the
// first argument, and copies the disk just before the next call labelled with the second. An empty
// first label means no wait, and an empty second label matches any call. If the moment never comes,
// it copies the final disk.
func (d *driver) withImage(after, label vfs.Label, take func() error) error {
	passed := after == ""
	var image *crashfs.Disk
	d.Disk.Arm(func(l vfs.Label, _ string) crashfs.Action {
		if passed && image == nil && (label == "" || l == label) {
			image = d.Disk.Clone()
		}
		passed = passed || l == after
		return crashfs.Continue
	})
	err := take()
	d.Disk.Arm(nil)
	if image == nil {
		image = d.Disk.Clone()
	}
	image.Arm(nil)
	d.image = image
	return err
}

func takeStageChunk(d *driver, a *localAct) error {
	if err := d.resume(); err != nil {
		return err
	}
	return d.withImage("", "transfer.chunk.sync", d.deliverChunk)
}

// deliverChunk delivers the snapshot chunk that the replica has requested.
func (d *driver) deliverChunk() error {
	c := &d.incoming
	if c.sender == nil || c.asked == nil || c.asked.Offer == 0 {
		return &notTaken{behaviours.StageChunk}
	}
	q := c.asked
	c.asked = nil
	if m := c.sender.Request(leader, q); m != nil {
		return fmt.Errorf("the sender no longer has snapshot offer %x", q.Offer)
	}
	_, m, err := c.sender.Next()
	if err != nil {
		return err
	}
	return d.deliverTransfer(m)
}

func takeSyncPiece(d *driver, _ *localAct) error { return d.resume() }

func takeStageState(d *driver, a *localAct) error {
	if err := d.resume(); err != nil {
		return err
	}
	return d.until(replica.Stage, a.Action)
}

func takeCommitInstall(d *driver, a *localAct) error {
	if err := d.resume(); err != nil {
		return err
	}
	err := d.withImage("replica.member.dirsync", "", func() error { return d.until(replica.Install, a.Action) })
	if err != nil {
		return err
	}
	d.Replica, d.incoming.installed = nil, d.Replica
	d.incoming.state, d.incoming.sender, d.divergedAt = snapshotPoint{}, nil, notDiverged
	return nil
}

// stagingCalls are the disk calls of a transfer whose failure does not stop the replica.
var stagingCalls = []string{"op=create label=transfer", "op=write label=transfer", "op=mkdir label=journal.begin"}

func takeDropTransfer(d *driver, a *localAct) error {
	x, v := d.incoming.state, d.Replica.View()
	if held := d.shared() >= x.Op; d.incoming.sender == nil && (held || d.design == replica.ResetRecord && v.Facts.Generation > x.Generation) {
		// The snapshot is obsolete. The replica drops it when it learns that its own copy
		// of the op is committed, or because it has a later generation.
		if held {
			if err := d.commit(x.Op); err != nil {
				return err
			}
		}
		if err := d.step(replica.Input{Tick: true}); err != nil {
			return err
		}
	} else if err := d.failTransfer(); err != nil {
		return err
	}
	d.incoming.state, d.incoming.sender = snapshotPoint{}, nil
	return d.until(replica.Clear, observe.ReclaimOld)
}

// failTransfer makes the next disk call of the replica's snapshot download fail.
func (d *driver) failTransfer() error {
	if err := d.resume(); err != nil {
		return err
	}
	for _, call := range stagingCalls {
		rule, err := faultfs.Parse("fail-before times=0 " + call)
		if err != nil {
			return err
		}
		d.Faults.Add(rule)
	}
	defer d.Faults.Clear()
	if d.incoming.asked != nil && d.incoming.asked.Offer != 0 {
		return d.expect(observe.DropTransfer, d.deliverChunk)
	}
	return d.until(replica.Install, observe.DropTransfer)
}
