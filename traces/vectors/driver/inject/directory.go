package inject

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"purgelab/impl/vfs/powerfs"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
)

// A Directory is the injector that gives crashes, power losses and I/O errors to an adapter with the feature Directory. It answers the
// requests of an adapter that has faults of its own, and sends Open and Close in place of Create, Crash and Recover.
//
// A crash takes a snapshot of the disk, lets the log finish its request, and closes it. The log is
// then opened on a new disk that continues from the snapshot, so that nothing after the snapshot has an effect.
type Directory struct {
	log      client.Adapter
	declared client.Declaration
	host     *powerfs.Host
	machines [2]machine
	suite    string
	traits   *Traits
	threads  *threads
	// transcript holds what the log has been sent since the subject was created.
	transcript []SentRequest

	renewal
	// tolerated holds the calls that the disk does not support, and after which a request has succeeded.
	tolerated map[string]bool

	setup Setup
	// These belong to the current request.
	aim    Aim
	armed  bool // it has a fault
	latest Observation
}

// Traits is what all processes of an adapter have shown of their log.
type Traits struct {
	// Concurrent is set once a call has overlapped another, or has ended after the reply to its request.
	Concurrent atomic.Bool
	// maps is set once the log has stored to a mapping.
	maps  atomic.Bool
	files fileUses
}

// A machine holds the disk of one replica.
type machine struct {
	disk *powerfs.Disk
	// idle records the calls outside the requests that may write.
	idle *powerfs.Watch
	open bool
	// failedOpen is set if the log has not opened on the disk.
	failedOpen bool
	// crashed is the disk from which the next boot starts. It is nil before a crash.
	crashed     *powerfs.Snapshot
	loss        *powerfs.Loss // of that crash
	incarnation int
	capacity    int64 // of each of its disks, or 0
}

// An Observation is what the disk has seen of a request.
type Observation struct {
	Calls []CallID
	// Sizes holds the bytes that each of them has written. It is nil if the log also stores to mappings.
	Sizes []int
	// Before holds the disk before each of the first powerfs.MaxSnapshots, in a survey.
	Before []*powerfs.Snapshot
	// After is the disk at the end of such a request, unless that has a crash.
	After *powerfs.Snapshot
	// FirstCall is the disk's number for the first of them. It is 0 for a request that only reads.
	FirstCall int
	// Hit is the call of the fault. Acknowledged is set if the reply ok has come before the crash, or despite the error.
	Hit          *powerfs.Call
	Acknowledged bool
	// Frozen is the disk before the call of a crash.
	Frozen *powerfs.Snapshot
	Order  CallOrder
	// Aftermath is what a crash has left.
	Aftermath powerfs.Aftermath
	// CachedOnly is set if a crash has left data in the page cache only.
	CachedOnly bool
	// Exited is set if the adapter has ended, and so closed both replicas.
	Exited bool
	// Created and Freed list the paths that the request has added and removed. They need Setup.Studies.
	Created, Freed []string
	// NoRoom names the calls that a full disk has refused, and Written counts the bytes that the request has written.
	NoRoom  string
	Written int
	// Overdrawn is set if a store to a mapping has found no room on that disk, which has taken it nevertheless.
	Overdrawn bool
	// RaisedStart is set if a deletion has raised the log's start, although a wrapper hides that in the reply.
	RaisedStart bool
	// Transcript ends with the request.
	Transcript []SentRequest
}

// Mount mounts the disks for one process of an adapter. The caller must close it.
func Mount(log client.Adapter, declared client.Declaration, traits *Traits) (*Directory, error) {
	host, err := powerfs.MountHost()
	if errors.Is(err, powerfs.ErrUnavailable) {
		return nil, fmt.Errorf("%w\nWithout FUSE, an adapter must inject the faults itself, in place of the feature %s; "+
			`see "Adapters with their own faults" in docs/vector-adapter.md`, err, adapter.Directory)
	} else if err != nil {
		return nil, fmt.Errorf("mounting the driver's disk: %w", err)
	}
	if process, ok := log.(*client.Process); ok {
		host.FilterNames(process.Names())
		process.RestartWith(host.Start) // so that its sync and syncfs reach the disks
	}
	return &Directory{
		log: log, declared: declared, host: host, traits: traits, threads: newThreads(log, &traits.Concurrent),
		renewal: renewal{confirmed: map[string]bool{}}, tolerated: map[string]bool{},
	}, nil
}

func (d *Directory) Concurrent() bool { return d.traits.Concurrent.Load() }

func (d *Directory) Withholdings() []Withholding { return []Withholding{WithholdPrefix} }

// Places adds the reply to the calls, and a long message to an append.
func (d *Directory) Places(s vectors.Step, kind adapter.FaultKind, tears bool, calls []CallID) (places []Place) {
	if tears && s.Action == vectors.Apply && s.Ops[0].Kind == vectors.Append {
		places = append(places, Place{Call: EveryCall, Long: true})
	}
	for call := range calls {
		places = append(places, Place{Call: call})
	}
	if kind != adapter.ErrorAtCall && s.Action != vectors.Recover {
		places = append(places, Place{Call: AfterReply})
	}
	return places
}

// Close closes the logs, unless ctx has ended, and removes the disks.
func (d *Directory) Close(ctx context.Context) error {
	for i := range d.machines {
		if ctx.Err() == nil {
			_ = d.closeLog(ctx, i) // the results are complete
		}
	}
	if process, ok := d.log.(*client.Process); ok {
		process.RestartWith(nil)
	}
	return d.host.Close()
}

func (d *Directory) Begin(setup Setup) {
	d.setup = setup
	d.threads.searching, d.threads.filled = setup.Studies, setup.FilledBytes > 0
	if process, ok := d.log.(*client.Process); ok {
		process.FillingBytes = setup.FilledBytes
	}
	if d.host.WasMapped() {
		d.traits.maps.Store(true)
	}
}

func (d *Directory) Ask(ctx context.Context, q adapter.Request, at Aim) (adapter.Reply, Observation, error) {
	d.aim, d.armed, d.latest, d.replaced = at, q.Fault != nil, Observation{}, false
	studies := d.setup.Studies && (q.Do == adapter.Apply || q.Do == adapter.Checkpoint)
	var before []string
	if studies {
		before = d.machines[q.Replica].disk.Paths()
	}
	reply, err := d.perform(ctx, q)
	if studies {
		after := d.machines[q.Replica].disk.Paths()
		d.latest.Created, d.latest.Freed = NewPaths(before, after), NewPaths(after, before)
	}
	if m := d.machines[q.Replica]; m.capacity > 0 && q.Do != adapter.Limit {
		err = cmp.Or(err, d.host.WriteBack())
		refused := m.disk.TakeRefused()
		d.latest.NoRoom, d.latest.Overdrawn = callNames(refused), m.disk.Overdrawn()
		for _, c := range refused {
			d.latest.Written -= c.Bytes - c.Fitted
		}
	}
	d.latest.Transcript, d.latest.Exited = d.transcript, d.latest.Exited || d.replaced
	return reply, d.latest, err
}

func (d *Directory) perform(ctx context.Context, q adapter.Request) (adapter.Reply, error) {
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

// create opens the log on an empty disk.
func (d *Directory) create(ctx context.Context, q adapter.Request) (adapter.Reply, error) {
	d.suite = q.Suite
	if err := d.discard(ctx, q.Replica); err != nil {
		return adapter.Reply{}, err
	}
	reply, err := d.boot(ctx, adapter.Request{Replica: q.Replica, Journal: []adapter.Op{}, Lost: new(false), Fault: q.Fault})
	if err == nil && reply.Result != adapter.OK && !reply.Reached {
		err = &client.ProtocolError{Request: adapter.Open, Cause: "expected the result ok in an empty directory, found " + client.ResultText(reply)}
	}
	return reply, err
}

// discard closes a replica, whose next disk is empty. A run begins with the subject, so that also closes the peer.
func (d *Directory) discard(ctx context.Context, replica int) error {
	for closed := replica; closed <= client.Peer; closed++ {
		if err := d.closeLog(ctx, closed); err != nil {
			return err
		}
	}
	m := &d.machines[replica]
	m.crashed, m.loss, m.incarnation, m.capacity = nil, nil, 1, 0
	if replica == client.Subject {
		d.transcript = nil
		renewIfGrown(d.log)
	}
	return nil
}

// boot opens the log on a new disk, which holds what the last crash has left.
func (d *Directory) boot(ctx context.Context, q adapter.Request) (adapter.Reply, error) {
	m := &d.machines[q.Replica]
	from, sent := powerfs.Aftermath{Disk: m.crashed, Loss: m.loss}, len(d.transcript)
	reply, err := d.open(ctx, q, from)
	if q.Replica == client.Subject && err == nil && d.doubts(reply) {
		d.replaceAdapter()
		d.transcript = d.transcript[:sent]
		reply, err = d.open(ctx, q, from)
	}
	m.failedOpen = err == nil && m.open && reply.Result != adapter.OK
	if m.failedOpen {
		d.noteFailedOpen(reply)
	}
	return reply, err
}

func (d *Directory) open(ctx context.Context, q adapter.Request, from powerfs.Aftermath) (adapter.Reply, error) {
	m, sent := &d.machines[q.Replica], len(d.transcript)
	if m.disk != nil {
		d.host.Remove(m.disk)
	}
	*m = machine{disk: d.host.Boot(from.Disk), open: true, incarnation: m.incarnation, capacity: m.capacity}
	m.disk.SetCapacity(m.capacity)
	if err := d.repairAt(BeforeOpen, m.disk); err != nil {
		return adapter.Reply{}, err
	}
	q.Do, q.Suite, q.Dir, q.Incarnation = adapter.Open, d.suite, m.disk.Dir(), m.incarnation
	reply, err := d.sendWatched(ctx, q)
	if sent < len(d.transcript) {
		d.transcript[sent].Opened = from
	}
	return reply, err
}

// crash fixes the disk of the next boot, and closes the log.
func (d *Directory) crash(ctx context.Context, replica int, power bool) error {
	m := &d.machines[replica]
	d.noticeStrayCalls(m)
	if m.crashed == nil {
		if err := d.host.WriteBack(); err != nil {
			return err
		}
		m.crashed = m.disk.Snapshot()
	}
	after, err := d.aim.Crash.aftermath(m.crashed, power)
	m.crashed, m.loss = after.Disk, after.Loss
	d.latest.Aftermath = after
	d.latest.CachedOnly = after.Loss == nil && err == nil && m.crashed.CachedOnly()
	return errors.Join(err, d.closeLog(ctx, replica))
}

// closeLog ignores a failure of the log, because nothing reads its disk again.
func (d *Directory) closeLog(ctx context.Context, replica int) error {
	if !d.machines[replica].open {
		return nil
	}
	d.machines[replica].open = false
	d.machines[replica].disk.SetCapacity(0) // the log must not wait for room
	_, err := d.send(ctx, adapter.Request{Do: adapter.Close, Replica: replica})
	if _, exited := errors.AsType[*client.ExitError](err); exited {
		return nil
	} else if err == nil && d.machines[replica].failedOpen {
		d.endAfterFailedOpen()
	}
	return err
}

func (d *Directory) send(ctx context.Context, q adapter.Request) (adapter.Reply, error) {
	d.transcript = append(d.transcript, SentRequest{Request: q})
	reply, err := d.log.Ask(ctx, d.setup.Padding.Lengthen(q))
	reply = d.setup.Padding.shorten(reply)
	if err != nil {
		_, d.latest.Exited = errors.AsType[*client.ExitError](err)
		d.machines[client.Subject].open, d.machines[client.Peer].open = false, false
	}
	if reply.Result == adapter.Error && !d.declared.Has(adapter.SurvivesErrors) {
		reply.Result = adapter.Stopped
	}
	reply.Reached, reply.Call = false, ""
	return reply, cmp.Or(d.blameDisk(q, reply, err), err)
}

// blameDisk returns an error if a request may have failed because of a call that the disk does not support.
func (d *Directory) blameDisk(q adapter.Request, reply adapter.Reply, err error) error {
	call := cmp.Or(d.machines[q.Replica].disk.Lacking(), d.host.Lacking())
	failure := client.ResultText(reply)
	exit, exited := errors.AsType[*client.ExitError](err)
	switch {
	case call == powerfs.FailingSyncfs && q.Do != adapter.Close: // the log has not seen its fault
		return client.UnsupportedCall.Because("the driver's disk does not support %s", call)
	case call == "", d.tolerated[call], d.armed, q.Do == adapter.Close:
		return nil
	case reply.Result == adapter.OK:
		d.tolerated[call] = true
		return nil
	case exited:
		failure = exit.Error()
	case reply.Result != adapter.Stopped && reply.Result != adapter.Error:
		return nil
	}
	return client.UnsupportedCall.Because("the driver's disk does not support %s, and %q has then failed (%s)", call, q.Do, failure)
}

// callNames lists some calls without their order and their repeats.
func callNames(calls []powerfs.Call) string {
	names := make([]string, len(calls))
	for i, c := range calls {
		names[i] = c.Kind + " " + FilePattern(c.Path)
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), " and ")
}

// NewPaths returns those of the later paths that the earlier ones lack.
func NewPaths(earlier, later []string) []string {
	return slices.DeleteFunc(slices.Clone(later), func(path string) bool { return slices.Contains(earlier, path) })
}
