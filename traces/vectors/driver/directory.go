package driver

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"purgelab/impl/vfs/powerfs"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
)

// A directory is the injector that gives crashes, power losses and I/O errors to an adapter with the feature Directory. It answers the
// requests of an adapter that has faults of its own, and sends Open and Close in place of Create, Crash and Recover.
//
// Nothing is killed. A crash takes a snapshot of the disk, lets the log finish its request, and closes it. The log is
// then opened on a new disk that continues from the snapshot, so that nothing after the snapshot has an effect.
type directory struct {
	log      Adapter
	declared Declaration
	host     *powerfs.Host
	machines [2]machine
	suite    string
	traits   *logTraits
	threads  *threads
	// transcript holds what the log has been sent since the subject was created.
	transcript []sentRequest

	setup runSetup
	// Both belong to the current request.
	aim    aim
	latest observation
}

// logTraits is what all processes of an adapter have shown of their log.
type logTraits struct {
	// concurrent is set once a call has overlapped another, or has ended after the reply to its request.
	concurrent atomic.Bool
	// maps is set once the log has stored to a mapping.
	maps atomic.Bool
}

// A machine holds the disk of one replica.
type machine struct {
	disk *powerfs.Disk
	// idle records the calls outside the requests that may write.
	idle *powerfs.Watch
	open bool
	// crashed is the disk from which the next boot starts. It is nil before a crash.
	crashed     *powerfs.Snapshot
	loss        *powerfs.Loss // of that crash
	incarnation int
	capacity    int64 // of each of its disks, or 0
}

// A crashChoice selects one of the disks that a crash can leave.
type crashChoice struct {
	posix bool
	// loss selects from Snapshot.PowerLosses, which tears the writes that hold one of the messages.
	loss     lossChoice
	messages []string
	// reboots makes a process crash drop the data that a failed fsync has left in the page cache.
	reboots bool
	// fixed, unless it is zero, is the result of the crash.
	fixed powerfs.Aftermath
}

// An observation is what the disk has seen of a request.
type observation struct {
	calls []callID
	// before holds the disk before each of them, in a survey.
	before []*powerfs.Snapshot
	// firstCall is the disk's number for the first of them. It is 0 for a request that only reads.
	firstCall int
	// hit is the call of the fault. acknowledged is set if the reply ok has come before the crash, or despite the error.
	hit          *powerfs.Call
	acknowledged bool
	// frozen is the disk before the call of a crash.
	frozen *powerfs.Snapshot
	order  callOrder
	// aftermath is what a crash has left.
	aftermath powerfs.Aftermath
	// cachedOnly is set if a crash has left data in the page cache only.
	cachedOnly bool
	// exited is set if the adapter has ended, and so closed both replicas.
	exited bool
	// createdFile and freedFile tell whether the request has left a new path, or removed one. They need runSetup.studies.
	createdFile, freedFile bool
	// noRoom names the calls that a full disk has refused.
	noRoom string
	// transcript ends with the request.
	transcript []sentRequest
}

func mountDirectory(log Adapter, declared Declaration, traits *logTraits) (*directory, error) {
	host, err := powerfs.MountHost()
	if errors.Is(err, powerfs.ErrUnavailable) {
		return nil, fmt.Errorf("%w\nWithout FUSE, an adapter must inject the faults itself, in place of the feature %s; "+
			`see "Adapters with their own faults" in docs/vector-adapter.md`, err, adapter.Directory)
	} else if err != nil {
		return nil, fmt.Errorf("mounting the driver's disk: %w", err)
	}
	return &directory{log: log, declared: declared, host: host, traits: traits, threads: newThreads(log, &traits.concurrent)}, nil
}

func (d *directory) concurrent() bool { return d.traits.concurrent.Load() }

func (d *directory) withholdings() []withholding { return []withholding{withholdPrefix} }

// places adds the reply to the calls, and a long message to an append.
func (d *directory) places(s vectors.Step, f *fault, calls []callID) (places []place) {
	tears := f == powerLoss || f == processCrash && !d.declared.has(adapter.PowerLoss)
	if tears && s.Action == vectors.Apply && s.Ops[0].Kind == vectors.Append {
		places = append(places, place{call: everyCall, long: true})
	}
	for call := range calls {
		places = append(places, place{call: call})
	}
	if f != ioError && s.Action != vectors.Recover {
		places = append(places, place{call: afterReply})
	}
	return places
}

// close closes the logs, unless ctx has ended, and removes the disks.
func (d *directory) close(ctx context.Context) error {
	for i := range d.machines {
		if ctx.Err() == nil {
			_ = d.closeLog(ctx, i) // the results are complete
		}
	}
	return d.host.Close()
}

func (d *directory) begin(setup runSetup) {
	d.setup = setup
	d.threads.searching, d.threads.filled = setup.studies, setup.filling != nil
	if process, ok := d.log.(*Process); ok && setup.filling != nil {
		process.fillingBytes = setup.filling.jsonBytes()
	}
	if d.host.WasMapped() {
		d.traits.maps.Store(true)
	}
}

func (d *directory) ask(ctx context.Context, q adapter.Request, at aim) (adapter.Reply, observation, error) {
	d.aim, d.latest = at, observation{}
	studies := d.setup.studies && (q.Do == adapter.Apply || q.Do == adapter.Checkpoint)
	var before []string
	if studies {
		before = d.machines[q.Replica].disk.Paths()
	}
	reply, err := d.perform(ctx, q)
	if studies {
		after := d.machines[q.Replica].disk.Paths()
		d.latest.createdFile, d.latest.freedFile = !subset(after, before), !subset(before, after)
	}
	if m := d.machines[q.Replica]; m.capacity > 0 && q.Do != adapter.Limit {
		d.latest.noRoom = callNames(m.disk.TakeRefused())
	}
	d.latest.transcript = d.transcript
	return reply, d.latest, err
}

func (d *directory) perform(ctx context.Context, q adapter.Request) (adapter.Reply, error) {
	m := &d.machines[q.Replica]
	switch q.Do {
	case adapter.Create:
		return d.create(ctx, q)
	case adapter.Crash:
		return adapter.Reply{Result: adapter.OK}, d.crash(ctx, q.Replica, *q.Power)
	case adapter.Recover:
		return d.boot(ctx, q)
	case adapter.GetView, adapter.Read:
		return d.send(ctx, q)
	case adapter.Limit:
		d.threads.awaitAll()
		err := d.host.WriteBack()
		m.capacity = *q.Bytes
		m.disk.SetCapacity(m.capacity)
		return adapter.Reply{Result: adapter.OK, Used: new(m.disk.Used())}, err
	}
	reply, err := d.sendWatched(ctx, q)
	if reply.Result != adapter.Refused {
		if q.Do == adapter.Install {
			m.incarnation = max(m.incarnation, d.machines[1-q.Replica].incarnation)
		} else if q.Op != nil {
			m.incarnation = max(m.incarnation, q.Op.Incarnation)
		}
		for _, o := range q.Journal {
			m.incarnation = max(m.incarnation, o.Incarnation)
		}
	}
	return reply, err
}

// create opens the log on an empty disk, and gives it the run's filling.
func (d *directory) create(ctx context.Context, q adapter.Request) (adapter.Reply, error) {
	d.suite = q.Suite
	if d.setup.filling != nil {
		return d.createFilled(ctx, d.setup.filling)
	}
	if err := d.discard(ctx, q.Replica); err != nil {
		return adapter.Reply{}, err
	}
	reply, err := d.boot(ctx, adapter.Request{Replica: q.Replica, Journal: []adapter.Op{}, Lost: new(false), Fault: q.Fault})
	if err == nil && reply.Result != adapter.OK && !reply.Reached {
		err = &ProtocolError{adapter.Open, "expected the result ok in an empty directory, found " + resultText(reply)}
	}
	return reply, err
}

// discard closes a replica, whose next disk is empty. A run begins with the subject, so that also closes the peer.
func (d *directory) discard(ctx context.Context, replica int) error {
	for closed := replica; closed <= peer; closed++ {
		if err := d.closeLog(ctx, closed); err != nil {
			return err
		}
	}
	m := &d.machines[replica]
	m.crashed, m.loss, m.incarnation, m.capacity = nil, nil, 1, 0
	if replica == subject {
		d.transcript = nil
	}
	return nil
}

// openSubject begins anew on a disk, which is empty if from is nil.
func (d *directory) openSubject(ctx context.Context, from *sharedDisk) (adapter.Reply, error) {
	if err := d.discard(ctx, subject); err != nil {
		return adapter.Reply{}, err
	}
	if from != nil {
		d.machines[subject].crashed = from.copy()
	}
	return d.boot(ctx, adapter.Request{Journal: []adapter.Op{}, Lost: new(false)})
}

// boot opens the log on a new disk, which holds what the last crash has left.
func (d *directory) boot(ctx context.Context, q adapter.Request) (adapter.Reply, error) {
	m := &d.machines[q.Replica]
	if m.disk != nil {
		d.host.Remove(m.disk)
	}
	from, sent := powerfs.Aftermath{Disk: m.crashed, Loss: m.loss}, len(d.transcript)
	*m = machine{disk: d.host.Boot(m.crashed), open: true, incarnation: m.incarnation, capacity: m.capacity}
	m.disk.SetCapacity(m.capacity)
	if err := d.repairAt(beforeOpen, m.disk); err != nil {
		return adapter.Reply{}, err
	}
	q.Do, q.Suite, q.Dir, q.Incarnation = adapter.Open, d.suite, m.disk.Dir(), m.incarnation
	reply, err := d.sendWatched(ctx, q)
	if sent < len(d.transcript) {
		d.transcript[sent].opened = from
	}
	return reply, err
}

// crash fixes the disk of the next boot, and closes the log.
func (d *directory) crash(ctx context.Context, replica int, power bool) error {
	m := &d.machines[replica]
	d.noticeStrayCalls(m)
	if m.crashed == nil {
		if err := d.host.WriteBack(); err != nil {
			return err
		}
		m.crashed = m.disk.Snapshot()
	}
	after, err := d.aim.crash.aftermath(m.crashed, power)
	m.crashed, m.loss = after.Disk, after.Loss
	d.latest.aftermath = after
	d.latest.cachedOnly = after.Loss == nil && err == nil && m.crashed.CachedOnly()
	return errors.Join(err, d.closeLog(ctx, replica))
}

// aftermath returns what the crash leaves of a disk. Its Loss is nil if the page cache survives.
func (c crashChoice) aftermath(disk *powerfs.Snapshot, power bool) (powerfs.Aftermath, error) {
	switch {
	case c.fixed.Disk != nil:
		return c.fixed, nil
	case power && c.loss.index > 0:
		return c.loss.among(disk.PowerLosses(c.posix, c.messages)), nil
	case power:
		return disk.Aftermath(powerfs.Harshest(c.posix))
	case c.reboots && disk.CachedOnly():
		return disk.Aftermath(powerfs.State{Rule: powerfs.KeepAll})
	}
	return powerfs.Aftermath{Disk: disk}, nil
}

// closeLog ignores a failure of the log, because nothing reads its disk again.
func (d *directory) closeLog(ctx context.Context, replica int) error {
	if !d.machines[replica].open {
		return nil
	}
	d.machines[replica].open = false
	d.machines[replica].disk.SetCapacity(0) // the log must not wait for room
	_, err := d.send(ctx, adapter.Request{Do: adapter.Close, Replica: replica})
	if d.latest.exited {
		return nil
	}
	return err
}

func (d *directory) send(ctx context.Context, q adapter.Request) (adapter.Reply, error) {
	d.transcript = append(d.transcript, sentRequest{Request: q})
	reply, err := d.log.Ask(ctx, d.setup.padding.lengthen(q))
	reply = d.setup.padding.shorten(reply)
	if err != nil {
		_, d.latest.exited = errors.AsType[*ExitError](err)
		d.machines[subject].open, d.machines[peer].open = false, false
	}
	if reply.Result == adapter.Error && !d.declared.has(adapter.SurvivesErrors) {
		reply.Result = adapter.Stopped
	}
	if call := d.lacking(q.Replica); call != "" && (reply.Result == adapter.Stopped || reply.Result == adapter.Error) {
		reply.Why += "; the disk does not support " + call
	}
	reply.Reached, reply.Call = false, ""
	return reply, err
}

func (d *directory) lacking(replica int) string {
	if call := d.machines[replica].disk.Lacking(); call != "" {
		return call
	}
	return d.host.Lacking()
}
