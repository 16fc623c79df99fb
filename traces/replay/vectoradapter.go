package replay

import (
	"errors"
	"fmt"
	"path"
	"slices"

	"purgelab/impl/defect"
	"purgelab/impl/host"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/storage/engine"
	"purgelab/impl/transfer"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/faultfs"
	"purgelab/model/op"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
)

// From the first request for a limit, a replica's file system has volumeBytes. The server's reserve is then 128 KiB.
const volumeBytes, blockBytes = 1 << 20, 4096

// NewVectorAdapter returns a function that answers the requests of "purgelab vectors run" with two
// followers on disks in memory. The design is ordered for the purge suite, and advance for DeleteRecords.
//
// A new incarnation and the loss of every journal are decided by the metadata plane, which a single
// follower lacks, so the adapter declares neither feature.
func NewVectorAdapter(variants replica.Variants, defects defect.Set) func(adapter.Request) adapter.Reply {
	a := &vectorAdapter{variants: variants, defects: defects}
	return a.answer
}

type vectorAdapter struct {
	variants replica.Variants
	defects  defect.Set
	replicas [2]vectorRun
	// wholeBallast is the size of a ballast of which nothing has been released.
	wholeBallast int64
}

func (a *vectorAdapter) answer(q adapter.Request) adapter.Reply {
	reply := adapter.Reply{Result: adapter.OK}
	disarm := func() {}
	if q.Fault != nil {
		disarm = a.replicas[q.Replica].arm(*q.Fault, &reply)
	}
	err := a.perform(q, &reply)
	disarm()
	if err == nil {
		return reply
	}
	// A replica that has reported an error has stopped. One that is only behind tries again by itself.
	reply.Result, reply.Why, reply.Start = adapter.Stopped, err.Error(), nil
	if errors.Is(err, errBehind) {
		reply.Result = adapter.Error
	}
	return reply
}

func (a *vectorAdapter) perform(q adapter.Request, reply *adapter.Reply) error {
	r := a.replicas[q.Replica]
	switch q.Do {
	case adapter.Hello:
		reply.Suites = []string{vectors.PurgeSuite, vectors.DeleteRecordsSuite}
		reply.Features = []adapter.Feature{
			adapter.Bookmarks, adapter.Snapshots, adapter.Replays, adapter.CrashPoints, adapter.PowerLoss, adapter.IOErrors,
			adapter.FullDisk,
		}
		return nil
	case adapter.Create:
		d, err := newDriver(vectorDesign(q.Suite), a.defects)
		if err != nil {
			return err
		}
		d.variants, d.volume = a.variants, &host.Volume{Machine: d.Machine, BlockBytes: blockBytes}
		a.replicas[q.Replica] = vectorRun{driver: d}
		return a.replicas[q.Replica].restart()
	case adapter.Limit:
		reply.Used = new(a.limit(r.volume, *q.Bytes))
		return nil
	case adapter.Apply:
		if q.Op.Kind == vectors.Append && r.volume.Space().Spare < 0 { // the leader refuses it
			reply.Result = adapter.Refused
			return nil
		}
		return r.applyOp(*q.Op, reply)
	case adapter.Checkpoint:
		if err := r.checkpoint(); err != nil {
			return err
		}
		return r.finishWork()
	case adapter.Install:
		return r.installFrom(a.replicas[1-q.Replica])
	case adapter.Crash:
		failure := host.ProcessCrash()
		if *q.Power {
			failure = host.SelectivePowerLoss(func(crashfs.Change) bool { return false })
		}
		r.crash(failure)
		r.image = nil
		return nil
	case adapter.Recover:
		r.extendLog(q.Journal)
		if err := r.restart(); err != nil {
			return err
		}
		// A client's read would wait for the ops that the replica knows to be committed.
		return r.awaitRetry(int(r.Replica.View().Committed) - 1)
	case adapter.Replay:
		r.extendLog(q.Journal)
		if err := r.catchUp(); err != nil {
			return err
		}
		return r.awaitRetry(len(r.log))
	case adapter.GetView:
		v, err := r.clientView()
		reply.View = &adapter.View{Start: new(int(v.Start)), End: new(int(v.End)), Messages: v.Messages, Bookmark: new(int(v.Bookmark))}
		return err
	case adapter.Read:
		return r.readFrom(op.Offset(*q.From), reply)
	}
	return fmt.Errorf("unknown request %q", q.Do)
}

// limit lets another program take all of the file system but the given bytes, or nothing if that is 0. It returns the bytes
// in use. Those include the whole ballast, because the release of a ballast must not pass for freed space.
func (a *vectorAdapter) limit(v *host.Volume, bytes int64) (used int64) {
	v.Total, v.Others = volumeBytes, 0
	if bytes > 0 {
		v.Others = max(0, volumeBytes-bytes)
	}
	v.Space() // allocates the ballast if there is room
	a.wholeBallast = max(a.wholeBallast, v.Ballast())
	return v.Machine.Disk.Used(blockBytes) + a.wholeBallast
}

// arm prepares a fault, and returns the function that ends it. A crash starts from a copy of the disk that
// is taken before the call.
func (r vectorRun) arm(f adapter.Fault, reply *adapter.Reply) (disarm func()) {
	if f.Kind == adapter.ErrorAtCall {
		rule, hits := faultfs.New(faultfs.FailBefore), r.Faults.Hits()
		rule.Nth = f.Call + 1
		r.Faults.Add(rule)
		return func() {
			reply.Reached = r.Faults.Hits() > hits
			r.Faults.Clear()
		}
	}
	calls := 0
	r.Disk.Arm(func(label vfs.Label, _ string) crashfs.Action {
		if calls == f.Call {
			r.image, reply.Reached, reply.Call = r.Disk.Clone(), true, string(label)
		}
		calls++
		return crashfs.Continue
	})
	return func() {
		r.Disk.Arm(nil)
		r.crashImage().Arm(nil)
	}
}

// extendLog adds the ops that the leader's log lacks.
func (r vectorRun) extendLog(ops []adapter.Op) {
	for _, o := range ops {
		if o.Number <= len(r.log) {
			continue
		}
		if o.Kind == adapter.Noop {
			r.propose(op.Request{Kind: op.DeleteBookmark, Key: keyOf("k2")}) // no consumer has this key
			continue
		}
		r.propose(vectorRequest(vectors.Op{
			Kind: o.Kind, Messages: o.Messages, Generation: vectors.Int(o.Generation), Offset: vectors.Int(o.Offset),
		}))
	}
}

var errBehind = errors.New("the replica has not applied the op yet")

func (r vectorRun) applyOp(o adapter.Op, reply *adapter.Reply) error {
	if r.applied() < o.Number-1 {
		reply.Result = adapter.Refused
		return nil
	}
	// A follower sends no replies, so the range check is made here with the function that the leader uses.
	_, outOfRange := engine.Cut(r.Replica.View().Facts, op.Offset(o.Offset))
	if o.Number <= len(r.log) {
		if err := r.awaitRetry(o.Number); err != nil {
			return err
		}
	}
	r.extendLog([]adapter.Op{o})
	if err := r.applyWithoutCleanup(o.Number); err != nil {
		return err
	}
	switch {
	case r.applied() < o.Number:
		return errBehind
	case o.Kind != vectors.DeleteRecords:
	case outOfRange != nil:
		reply.Result = adapter.Invalid
	default:
		earliest, err := r.read(&op.Request{Kind: op.ListOffsets, Which: op.EarliestOffset})
		reply.Start = new(int(earliest.Position.Offset))
		return err
	}
	return nil
}

// awaitRetry lets time pass until the replica has applied op n. It repeats a failed disk call after some ticks.
func (r vectorRun) awaitRetry(n int) error {
	for range patience {
		if r.applied() >= n {
			return nil
		}
		if err := r.step(replica.Input{Tick: true}); err != nil {
			return err
		}
		if err := r.finishWork(); err != nil {
			return err
		}
	}
	return errBehind
}

// applyWithoutCleanup commits op n, and gives the replica the steps that it needs to apply it. Obsolete files
// stay until the next checkpoint, so that a recovery or a snapshot can find them.
func (r vectorRun) applyWithoutCleanup(n int) error {
	err := r.commit(n)
	for i := 0; i < r.stepLimit() && err == nil && r.applied() < n; i++ {
		job := replica.ApplyOne
		if r.Replica.View().Purging {
			job = replica.PurgeOn
		}
		err = r.step(replica.Input{Work: true, Job: job})
	}
	return err
}

// installFrom transfers the checkpoint of another replica to this one.
func (r vectorRun) installFrom(sender vectorRun) error {
	saved, err := sender.saved()
	if err == nil && saved < sender.applied() {
		err = sender.until(replica.Save, observe.Checkpoint)
	}
	if err != nil {
		return err
	}
	// The sender's engine is opened a second time, so it gets a copy of the disk.
	disk, dir := sender.Disk, sender.dir
	sender.Disk, sender.dir = disk.Clone(), path.Join(dir, sender.Replica.View().Home)
	e, err := sender.engine(len(sender.log), r.defects)
	sender.Disk, sender.dir = disk, dir
	if err != nil {
		return err
	}
	r.log = slices.Clone(sender.log)
	s := transfer.NewSender(transfer.SenderOptions{ChunkBytes: 1, Defects: r.defects})
	m, err := s.Offer(leader, e, func(n op.Number) (uint64, error) { return r.termOf(n), nil })
	if err != nil {
		return err
	}
	if err := r.announce(s, m, observe.StageManifest); err != nil {
		return err
	}
	return r.download()
}

func (r vectorRun) readFrom(from op.Offset, reply *adapter.Reply) error {
	f := r.Replica.View().Facts
	at := op.Position{Incarnation: f.Incarnation, Generation: f.Generation, Offset: from}
	polled, err := r.read(&op.Request{Kind: op.Poll, Strategy: op.AtOffset, At: at, Max: 1 << 20})
	if err == nil && polled.Code != op.OK {
		reply.Result, reply.Why = adapter.Refused, polled.Code.String()
		return nil
	}
	reply.Messages = []string{}
	for _, record := range polled.Records {
		reply.Messages = append(reply.Messages, string(record.Payload))
	}
	return err
}
