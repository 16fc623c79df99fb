package vectordriver

import (
	"context"
	"errors"
	"fmt"
	"regexp"

	"purgelab/linearizability/powerfs"
	"purgelab/traces/vectors/adapter"
)

// A directory gives crashes, power losses and I/O errors to an adapter with the feature Directory. It answers the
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
	// background is set once the log has made a call between requests, or during a read. Each request then lasts until
	// the adapter is idle.
	background bool
	// vainWaits counts those waits until one of them sees a call, after which it is negative.
	vainWaits int

	// next says what the next crash does to the disk.
	next crashChoice
	// latest describes the latest request.
	latest observation
}

// A machine holds the disk of one replica.
type machine struct {
	disk *powerfs.Disk
	// idle records the calls outside the requests that may write.
	idle *powerfs.Watch
	open bool
	// crashed is the disk from which the next boot starts. It is nil before a crash.
	crashed     *powerfs.Snapshot
	incarnation int
}

// A crashChoice selects one of the disks that a crash can leave.
type crashChoice struct {
	posix bool
	// loss is an index of Snapshot.PowerLosses, which tears the writes that hold one of the messages.
	loss     int
	messages []string
	// reboots makes a process crash drop the data that a failed fsync has left in the page cache.
	reboots bool
}

// An observation is what the disk has seen of a request.
type observation struct {
	calls int
	// frozen is the disk before the call of a crash.
	frozen *powerfs.Snapshot
	loss   *powerfs.Loss
	// cachedOnly is set if a crash has left data in the page cache only.
	cachedOnly bool
	// exited is set if the adapter has ended, and so closed both replicas.
	exited bool
}

func mountDirectory(log Adapter, declared Declaration) (*directory, error) {
	host, err := powerfs.MountHost()
	if errors.Is(err, powerfs.ErrUnavailable) {
		return nil, fmt.Errorf("%w\nWithout FUSE, an adapter must inject the faults itself, in place of the feature %s; "+
			`see "Adapters with their own faults" in docs/vector-adapter.md`, err, adapter.Directory)
	} else if err != nil {
		return nil, fmt.Errorf("mounting the driver's disk: %w", err)
	}
	return &directory{log: log, declared: declared, host: host}, nil
}

// unmount closes the logs, unless ctx has ended, and removes the disks.
func (d *directory) unmount(ctx context.Context) error {
	for i := range d.machines {
		if ctx.Err() == nil {
			_ = d.closeLog(ctx, i) // the results are complete
		}
	}
	return d.host.Close()
}

// Ask implements Adapter.
func (d *directory) Ask(ctx context.Context, q adapter.Request) (adapter.Reply, error) {
	d.latest = observation{}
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

// create opens the log on an empty disk.
func (d *directory) create(ctx context.Context, q adapter.Request) (adapter.Reply, error) {
	for replica := q.Replica; replica <= peer; replica++ { // a run begins with the subject
		if err := d.closeLog(ctx, replica); err != nil {
			return adapter.Reply{}, err
		}
	}
	m := &d.machines[q.Replica]
	d.suite, m.crashed, m.incarnation = q.Suite, nil, 1
	reply, err := d.boot(ctx, adapter.Request{Replica: q.Replica, Journal: []adapter.Op{}, Lost: new(false), Fault: q.Fault})
	if err == nil && reply.Result != adapter.OK && !reply.Reached {
		err = &ProtocolError{adapter.Open, "expected the result ok in an empty directory, found " + resultText(reply)}
	}
	return reply, err
}

// boot opens the log on a new disk, which holds what the last crash has left.
func (d *directory) boot(ctx context.Context, q adapter.Request) (adapter.Reply, error) {
	m := &d.machines[q.Replica]
	if m.disk != nil {
		d.host.Remove(m.disk)
	}
	*m = machine{disk: d.host.Boot(m.crashed), open: true, incarnation: m.incarnation}
	q.Do, q.Suite, q.Dir, q.Incarnation = adapter.Open, d.suite, m.disk.Dir(), m.incarnation
	return d.sendWatched(ctx, q)
}

// crash fixes the disk of the next boot, and closes the log.
func (d *directory) crash(ctx context.Context, replica int, power bool) error {
	m := &d.machines[replica]
	d.noticeBackground(m)
	if m.crashed == nil {
		if err := d.host.WriteBack(); err != nil {
			return err
		}
		m.crashed = m.disk.Snapshot()
	}
	var err error
	switch {
	case power && d.next.loss > 0:
		all := m.crashed.PowerLosses(d.next.posix, d.next.messages)
		chosen := all[min(d.next.loss, len(all)-1)] // a log with threads may have fewer than in an earlier run
		m.crashed, d.latest.loss = chosen.Disk, chosen.Loss
	case power:
		m.crashed, d.latest.loss, err = m.crashed.LosePower(powerfs.Harshest(d.next.posix))
	case !m.crashed.CachedOnly():
	case d.next.reboots:
		m.crashed, d.latest.loss, err = m.crashed.LosePower(powerfs.State{Rule: powerfs.KeepAll})
	default:
		d.latest.cachedOnly = true
	}
	return errors.Join(err, d.closeLog(ctx, replica))
}

// closeLog ignores a failure of the log, because nothing reads its disk again.
func (d *directory) closeLog(ctx context.Context, replica int) error {
	if !d.machines[replica].open {
		return nil
	}
	d.machines[replica].open = false
	_, err := d.send(ctx, adapter.Request{Do: adapter.Close, Replica: replica})
	if d.latest.exited {
		return nil
	}
	return err
}

func (d *directory) send(ctx context.Context, q adapter.Request) (adapter.Reply, error) {
	reply, err := d.log.Ask(ctx, q)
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

// isWriteBack selects the writes with which the kernel saves a mapped page. Such a page outlives its process, and the
// error of its write-back would show in a later request, so no fault falls there.
func isWriteBack(c powerfs.Call) bool { return c.WriteBack }

// sendWatched sends a request that may write, counts its calls, and injects its fault.
func (d *directory) sendWatched(ctx context.Context, q adapter.Request) (adapter.Reply, error) {
	m, fault := &d.machines[q.Replica], q.Fault
	q.Fault = nil
	trap, frozen := powerfs.Trap{Ignores: isWriteBack}, make(chan *powerfs.Snapshot, 1)
	if fault != nil {
		trap.Selector = powerfs.Selector{Kind: powerfs.Any, Nth: fault.Call + 1}
	}
	if disk := m.disk; fault != nil && fault.Kind == adapter.CrashAtCall {
		trap.Suspend = func() { frozen <- disk.Snapshot() }
		if err := d.host.WriteBack(); err != nil {
			return adapter.Reply{}, err
		}
	}

	d.noticeBackground(m)
	watch := m.disk.Watch(trap)
	reply, err := d.send(ctx, q)
	d.awaitThreads(watch)
	m.idle = m.disk.Watch(powerfs.Trap{Ignores: isWriteBack})
	calls, _ := watch.Close()

	d.latest.calls = len(calls)
	for _, c := range calls {
		if c.Hit {
			reply.Reached, reply.Call = true, c.Kind+" "+randomPart.ReplaceAllString(c.Path, "$1*")
		}
	}
	if reply.Reached && trap.Suspend != nil {
		m.crashed = <-frozen
		d.latest.frozen = m.crashed
	}
	if reply.Reached && d.latest.exited { // many logs end their process after an I/O error
		reply.Result, reply.Why, err = adapter.Stopped, err.Error(), nil
	}
	return reply, err
}

// randomPart matches a UUID or a long number without leading zeros in a file's name. It would keep a list of known failures from matching again.
var randomPart = regexp.MustCompile(`(^|[^0-9a-f])([0-9a-f]{32}|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|[1-9][0-9]{6,})\b`)

// maxVainWaits is the number of waits without a call after which a log counts as one that only writes when it reads,
// as one with lazily created indexes does.
const maxVainWaits = 200

// awaitThreads lets the log's background threads finish the work of a request.
func (d *directory) awaitThreads(watch *powerfs.Watch) {
	process, ok := d.log.(*Process)
	if !ok || !d.background || d.vainWaits >= maxVainWaits {
		return
	}
	before, _ := watch.Progress()
	process.awaitIdle()
	if after, _ := watch.Progress(); after.After(before) {
		d.vainWaits = -1
	} else if d.vainWaits >= 0 {
		d.vainWaits++
	}
}

// noticeBackground ends the time between two requests.
func (d *directory) noticeBackground(m *machine) {
	if m.idle != nil {
		calls, _ := m.idle.Close()
		m.idle, d.background = nil, d.background || len(calls) > 0
	}
}
