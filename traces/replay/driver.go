package replay

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"purgelab/impl/defect"
	"purgelab/impl/host"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/faultfs"
	"purgelab/model/op"
)

const (
	self   = 1 // the replica under test
	leader = 2 // the peer that the driver plays
)

// A location says where a replica keeps the files of one incarnation: their directory, and the
// identity that is checked when they are read.
type location struct {
	dir      string
	identity record.Identity
}

var firstLocation = locationOf(1)

func locationOf(i op.Incarnation) location {
	return location{host.Dir(0, i), host.Identity(self, 0, i)}
}

// A driver makes a single real replica perform the actions of a TLA+ behaviour. It crashes and boots
// the replica, chooses what survives a power loss, and plays the leader that sends it ops.
type driver struct {
	*host.Node[*replica.Replica]
	location
	cluster  *host.Cluster[*replica.Replica]
	design   replica.Design
	defects  defect.Set
	policy   replica.Policy
	variants replica.Variants
	volume   *host.Volume // nil if the disk never fills

	// The leader that the driver plays.
	log        []proposal // op n of the specification is log[n-1], and op n+1 of the replica
	divergedAt int        // the replica's journal may diverge from log above this op
	term       uint64
	cut        int // how many of the replica's ops the next append will overwrite
	committed  int
	intent     op.Generation // the highest purge intent given to the replica

	events      []observe.Event
	sink        observe.Sink // may be nil
	answers     []replica.Answer
	replies     []Told // the replies of the last action
	purged      progress
	partialBoot *partialBoot // the boot in progress, or nil
	left        []string     // unsynced changes that survived the last power loss
	lost        int          // the number of unsynced changes that it lost
	incoming    incoming
	// image, if not nil, is the disk as of the middle of the last action. A crash in the next
	// action starts from it.
	image *crashfs.Disk

	// These fields are used while the replica is the leader.
	leads bool
	sent  []*raftpb.Message // the replica's Raft messages that the driver has not yet answered
	asked op.Sequence       // the sequence number of the last request
}

func newDriver(design replica.Design, defects defect.Set) (*driver, error) {
	d := &driver{location: firstLocation, design: design, defects: defects, divergedAt: notDiverged, term: firstTerm}
	d.cluster = host.NewCluster(1, "replay.mkdir", replica.Open)
	d.Node = d.cluster.AddGroup(0, host.Driver{
		Config: func(int) replica.Config { return d.config(d.Disk) },
		Step:   func(_ int, in replica.Input) error { return d.step(in) },
	}).Nodes[self]
	d.Faults = faultfs.NewSet()
	return d, d.Prepare(1)
}

// Observe implements observe.Sink. It records the replica's event and forwards it to d.sink, with two
// exceptions. Events are not forwarded during a boot that the test interrupts on purpose. A snapshot
// install, and every event after it, is held back until the specification's next Boot action.
func (d *driver) Observe(e observe.Event) {
	d.events = append(d.events, e)
	if d.sink != nil && d.partialBoot == nil && !d.incoming.withhold(e) {
		d.sink.Observe(e)
	}
}

// boot opens the replica.
func (d *driver) boot() error {
	d.events = d.events[:0]
	if err := d.Boot(d.identity.Incarnation); err != nil {
		return &stopped{self, err}
	}
	return nil
}

// config returns the replica's configuration on a disk. It is the same throughout one boot.
func (d *driver) config(disk *crashfs.Disk) replica.Config {
	cfg := d.Machine.Config(0, d.identity.Incarnation, replica.Config{
		Members: []int{self, leader}, Design: d.design, Policy: d.policy, Variants: d.variants, CheckpointOps: 1 << 20, Sessions: 1,
		JournalBytes: 1, Compact: replica.Compaction{Bytes: 1}, // one op per file, so compaction can stop at any op
		Rand: rand.New(rand.NewPCG(1, uint64(d.Boots))), Sink: d, Defects: d.defects,
	})
	cfg.FS = d.Faults.Wrap(disk.FS())
	if d.volume != nil {
		cfg.FS, cfg.Space = d.volume.Wrap(cfg.FS), d.volume.Space
	}
	cfg.Transfer = replica.TransferOptions{ChunkBytes: 1, Window: 1} // a chunk for each batch
	if d.design == replica.Advance {
		cfg.SegmentBytes = 1 // a file for each batch
	}
	return cfg
}

func (d *driver) processCrash() { d.crash(host.ProcessCrash()) }

// crash simulates failure f of the replica's host. One call to the replica can cover several TLA+
// actions, so the replica may be ahead of the specification. In that case crash first rolls the disk
// back to d.image, a copy that was saved at the point that the specification has reached.
func (d *driver) crash(f host.Failure) {
	if d.image != nil {
		d.Disk = d.image
	}
	d.leads, d.sent = false, nil
	d.incoming.interrupted()
	d.cluster.Crash(self, f)
}

// powerLoss simulates a power loss on the replica's machine. The unsynced disk changes for which
// keep returns true survive.
func (d *driver) powerLoss(keep func(crashfs.Change) bool) {
	d.left, d.lost = nil, 0
	d.crash(host.SelectivePowerLoss(func(c crashfs.Change) bool {
		kept := keep(c)
		if name := nameOf(c); !kept {
			d.lost++
		} else if !slices.Contains(d.left, name) {
			d.left = append(d.left, name)
		}
		return kept
	}))
}

// nameOf returns a name for an unsynced disk change. The name has the form "dir+name" for a creation,
// "dir-name" for a removal, "dir-old+new" for a rename, and "file:end" for a write.
func nameOf(c crashfs.Change) string {
	if !c.Names() {
		return fmt.Sprintf("%s:%d", c.Path, c.End)
	}
	name := c.Path
	if c.From != "" {
		name += "-" + c.From
	}
	if c.To != "" {
		name += "+" + c.To
	}
	return name
}

// step gives one input to the replica and keeps its outputs.
func (d *driver) step(in replica.Input) error {
	out, err := d.Step(in)
	if err != nil {
		err = &stopped{self, err}
	}
	d.answers = append(d.answers, out.Answers...)
	for _, m := range out.Messages {
		if d.leads && m.Raft != nil {
			d.sent = append(d.sent, m.Raft)
		}
		if m.Transfer != nil && m.Transfer.Request != nil {
			d.incoming.asked = m.Transfer.Request
		}
	}
	return err
}

// work runs one step of the replica's background task j, such as a purge or a checkpoint. It reports
// whether the step emitted a trace event for the given TLA+ action.
func (d *driver) work(j replica.Job, action observe.Action) (bool, error) {
	seen := len(d.events)
	if err := d.step(replica.Input{Work: true, Job: j}); err != nil {
		return false, err
	}
	for _, e := range d.events[seen:] {
		if e.Action == action {
			return true, nil
		}
	}
	return false, nil
}

// until runs the replica's job j until the replica emits action.
func (d *driver) until(j replica.Job, action observe.Action) error {
	for range d.stepLimit() {
		if done, err := d.work(j, action); done || err != nil {
			return err
		}
	}
	return &notTaken{action}
}

// notTaken reports that the implementation did not perform an action.
type notTaken struct{ action observe.Action }

func (m *notTaken) Error() string { return fmt.Sprintf("no %s step", m.action) }

// These are the parts of an action that notTaken can name.
const (
	joinRequest      observe.Action = "Join"
	snapshotRequest  observe.Action = "snapshot request"
	snapshotResponse observe.Action = "snapshot response"
)

// runConsensus does all pending consensus work.
func (d *driver) runConsensus() error {
	for d.Replica.View().Agreeing {
		if err := d.step(replica.Input{Work: true, Job: replica.Agree}); err != nil {
			return err
		}
	}
	return nil
}

// deliverRaft delivers a Raft message from the simulated peer to the replica, and does the replica's
// pending consensus work.
func (d *driver) deliverRaft(m *raftpb.Message) error {
	m.From, m.To = new(uint64(leader)), new(uint64(self))
	if err := d.step(replica.Input{Message: &replica.Message{From: leader, To: self, Incarnation: d.identity.Incarnation, Raft: m}}); err != nil {
		return err
	}
	return d.runConsensus()
}

// read runs a read without confirming leadership, and returns the reply.
func (d *driver) read(req *op.Request) (op.Reply, error) {
	d.answers = d.answers[:0]
	d.Replica.Look(replica.Request{Token: 1, Op: req})
	if err := d.until(replica.ReadOn, observe.Answer); err != nil {
		return op.Reply{}, err
	}
	reply := d.answers[0].Reply
	d.replies = append(d.replies, Told{req, reply})
	return reply, nil
}
