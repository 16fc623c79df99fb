package crashpoints

import (
	"context"
	"errors"
	"math/rand/v2"
	"path"

	"github.com/hashicorp/go-hclog"

	"purgelab/impl/host"
	"purgelab/impl/meta"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/engine/store/memstore"
	"purgelab/impl/storage/engine/store/overflow"
	"purgelab/impl/storage/engine/tagged"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

const (
	heartbeatTicks, electionTicks = 2, 6
	metaDir, overflowDir          = "meta", "overflow"
	// reserveBytes is the size of the disk reserve. Any snapshot of a script fits in half of it.
	reserveBytes = 1 << 20
)

// machine is one server with one disk. It runs a replica of the metadata plane and a replica of the
// partition, and supervises them as purgelabd does, except that any failure restarts the whole process.
type machine struct {
	*host.Node[*replica.Replica]
	faults
	cluster *cluster
	store   *memstore.Store // nil for segment files
	// isolated and diskFull are set by situations.
	isolated, diskFull bool
	minMetaOp          op.Number // the highest metadata op acted on; older metadata is ignored
	corruption         error     // passed as replica.Config.Damaged at the next start
	restartAt          int       // the tick before which it stays down
	starts             uint64
	formatted          bool // the directory of its metadata replica is formatted

	process
}

// process is the state of a machine that a crash discards.
type process struct {
	plane         *meta.Machine // nil while the process is down
	planeBusy     bool
	overflow      *overflow.Store
	sync          func() error // the fsync that the replica has asked for
	calls         []storeCall
	held          []storeCall  // the store calls that a setup delays
	needsSweep    bool         // the store may have logs of earlier incarnations
	storeFencedAt int          // the tick of a StoreFence, or 0
	worked        int          // the steps of disk work in this tick
	view          replica.View // before the current step, if calls are recorded
	stateChanged  bool         // the current step has changed state that the invariants check
	dirSyncFailed bool         // a directory fsync of either replica has failed
}

type storeCall struct {
	*engine.Call
	due int // tick
}

// random returns a source whose election timeouts differ between machines, restarts and purposes.
func (m *machine) random(purpose uint64) *rand.Rand {
	return rand.New(rand.NewPCG(m.starts<<8|uint64(m.ID), purpose))
}

func (m *machine) interceptedFS() vfs.FS { return interceptFS{m.FS(), m} }

func (m *machine) planeConfig(fs vfs.FS) meta.Config {
	return meta.Config{
		ID: m.ID, Members: host.Members(len(m.cluster.machines)), Cluster: host.ClusterID, FS: fs, Dir: metaDir,
		Initial: []meta.Placement{{}}, Sessions: 16, HeartbeatTicks: heartbeatTicks, ElectionTicks: electionTicks,
		Rand: m.random(0), Logger: discard, Defects: m.cluster.o.Defects,
	}
}

var discard = hclog.NewNullLogger()

// start starts the process. The replica opens later, once the local metadata has caught up.
func (m *machine) start() {
	m.starts++
	err := host.MakeDir(m.Disk.FS(), "mkdir", metaDir)
	if err == nil && m.cluster.rare {
		err = m.prepareDisk()
	}
	if err == nil && m.store != nil && !m.cluster.profile.volatile {
		m.overflow, err = overflow.Open(overflow.Options{Store: m.store, FS: m.interceptedFS(), Dir: overflowDir})
	}
	if err == nil {
		err = func() (err error) {
			defer host.Recover(&err)
			m.plane, err = meta.Open(m.planeConfig(m.interceptedFS()))
			return err
		}()
	}
	if m.keepsRunning(err) {
		m.planeBusy = true
		m.checkDataLoss(m.plane.Suspect())
		m.reconcile()
	}
}

// prepareDisk checks format versions and formats the metadata plane, as purgelabd does at startup.
func (m *machine) prepareDisk() error {
	for _, dir := range m.List(".", "") {
		if dir == overflowDir+"/" {
			continue
		}
		if err := replica.CheckVersions(m.interceptedFS(), path.Clean(dir)); err != nil {
			return err
		}
	}
	if m.formatted {
		return nil
	}
	err := meta.Format(m.planeConfig(m.interceptedFS()))
	m.formatted = err == nil
	return err
}

// config returns the replica's configuration on the given disk and store.
func (m *machine) config(fs vfs.FS, stored *overflow.Store) replica.Config {
	s, p := m.cluster.setup, m.cluster.profile
	c := m.Config(replica.Config{
		Design: s.design, Variants: m.cluster.o.Variants, Defects: m.cluster.o.Defects, Policy: s.situation.policy,
		HeartbeatTicks: heartbeatTicks, ElectionTicks: electionTicks, Rand: m.random(uint64(m.Boots)), Logger: discard,
		Compact: p.compact, SegmentBytes: p.fileBytes, JournalBytes: 2 * p.fileBytes, BookmarkSlack: 1, Transfer: p.transfer,
		Base: host.Base(m.planned()),
	})
	if c.FS = fs; p.volatile {
		c.Engine = tagged.Factory{Store: volatileStore{m.store}, Kind: "memory"}
	} else if stored != nil {
		c.Engine = tagged.Factory{Store: stored, Kind: "memstore"}
	}
	c.Variants.RetrySync = c.Variants.RetrySync || s.situation.retrySync
	if c = host.OnRealFiles(host.InServer(c, m.space)); p.unbuffered {
		c.FS = fs
	}
	return c
}

type volatileStore struct{ *memstore.Store }

func (volatileStore) Volatile() bool { return true }

func (m *machine) full() bool { return m.diskFull || m.overflow != nil && m.overflow.Full() }

func (m *machine) space() replica.Space {
	if m.full() {
		return replica.Space{Spare: -1, Reserve: reserveBytes}
	}
	return replica.Space{Spare: 1 << 40, Reserve: reserveBytes}
}

func (m *machine) planned() *meta.Partition { return m.plane.State().Partition(0) }

// reconcile opens, seals or purges the replica as the machine's copy of the metadata requires.
func (m *machine) reconcile() {
	if m.plane.Joining() || m.plane.View().Applied < m.minMetaOp {
		return
	}
	p := m.planned()
	m.minMetaOp = m.plane.View().Applied
	m.cluster.recordEnds(p)
	if !m.Up() || m.Outdated(p) {
		if m.Outdated(p) && m.Incarnation != 0 {
			m.corruption = nil
		}
		m.sync, m.calls, m.held = nil, nil, nil
		err := m.Boot(p.Incarnation)
		if m.corruption = nil; !m.keepsRunning(err) {
			return
		}
		m.opened()
		m.checkDurable()
	}
	_, _ = m.FollowSeal(p), m.FollowIntents(p) // step handles their errors
}

// opened passes a replica that has just started to the invariant checker, and removes the directories and
// logs of earlier incarnations.
func (m *machine) opened() {
	if !m.Inspect() {
		return
	}
	c := m.cluster
	m.checkDataLoss(m.Replica.Report().Suspect)
	c.inspect(func() {
		c.invariants.Booted(c.now(), m.ID, c.partition, m.Replica)
		if m.needsSweep = m.overflow != nil && m.Incarnation > 1; m.needsSweep && !c.rare {
			c.fail(m.sweep())
		}
	})
	for i := op.Incarnation(1); i < m.Incarnation; i++ {
		c.fail(errors.Join(host.RemoveAll(m.Disk.FS(), "retire", host.Dir(0, i)), m.Disk.FS().SyncDir("retire", ".")))
	}
}

// Observe implements observe.Sink.
func (m *machine) Observe(e observe.Event) {
	c := m.cluster
	e.Time, e.Replica, e.Partition = c.now(), m.ID, c.partition
	switch e.Action {
	case observe.PurgeComplete, observe.PurgeDuplicate, observe.Serve, observe.Checkpoint, observe.CommitInstall:
		m.stateChanged, m.installed = true, m.installed || e.Action == observe.CommitInstall
	case observe.NewIncarnation:
		if c.lineage.Begin(&e) {
			c.succession.Begin(&c.history, e.Time, 0, host.IncarnationReply(&e))
		}
	}
	c.invariants.Observe(e)
}

// step gives the replica one input, and routes its output.
func (m *machine) step(in replica.Input) {
	c := m.cluster
	var member uint64
	if in.Now = c.now(); in.Message != nil && in.Message.Join != 0 {
		member = m.Replica.View().Member
	}
	if c.recording && !in.Tick {
		m.view = m.Replica.View()
	}
	out, err := m.Step(in)
	if !m.keepsRunning(err) {
		return
	}
	if m.Copying || member != 0 && member != m.Replica.View().Member {
		m.opened()
	}
	for _, message := range out.Messages {
		c.invariants.Sent(c.partition, &message, m.Shift)
		if index, ok := host.Acknowledges(message.Raft); ok {
			c.invariants.Acknowledged(m.ID, c.partition, index+m.Shift)
		}
		c.network = append(c.network, packet{from: m.ID, to: message.To, replica: &message})
	}
	for i := range out.Answers {
		c.client.answered(&out.Answers[i])
	}
	if len(out.Answers) > 0 && len(c.machines) == 1 {
		c.invariants.Acknowledged(m.ID, c.partition, m.Replica.View().Committed)
	}
	if out.Sync != nil {
		m.sync = out.Sync
	}
	for _, call := range out.Calls {
		if m.holdsCalls(&in) {
			m.hold(call)
		} else {
			m.calls = append(m.calls, storeCall{call, c.ticks + c.profile.storeTicks})
		}
	}
	if m.stateChanged {
		m.stateChanged = false
		c.inspect(func() { c.invariants.Stepped(c.now(), m.ID, c.partition, m.Replica) })
	}
}

// stepPlane gives the metadata replica one input, and routes its output.
func (m *machine) stepPlane(in meta.Input) {
	c := m.cluster
	var out meta.Output
	err := func() (err error) {
		defer host.Recover(&err)
		out, err = m.plane.Step(in)
		return err
	}()
	if !m.keepsRunning(err) {
		return
	}
	m.planeBusy = out.Work
	for _, message := range out.Messages {
		c.network = append(c.network, packet{from: m.ID, to: message.To, plane: &message})
	}
	for i := range out.Answers {
		c.client.planeAnswered(&out.Answers[i])
	}
	if out.Changed || !m.Up() {
		m.reconcile()
	}
}

// tick advances the machine's clock, and starts its process if that is due.
func (m *machine) tick() {
	c := m.cluster
	m.worked = 0
	if m.store != nil && c.ticks == m.lateAt {
		m.store.Deliver()
	}
	if m.storeFencedAt > 0 && c.ticks > m.storeFencedAt+outageTicks { // a process that only reads does not notice
		m.stop(host.ProcessCrash())
	}
	if m.plane == nil {
		if c.ticks >= m.restartAt && (m.lasting == nil || m.lasting.Kind != LastingCrash) {
			m.start()
		}
		return
	}
	m.Report(m.plane)
	m.stepPlane(meta.Input{Tick: true})
	if m.Up() {
		m.step(replica.Input{Tick: true})
	}
	m.sweepDuringTransfer()
	if m.needsSweep {
		_ = m.sweep() // the next tick tries again
		m.keepsRunning(nil)
	}
	if m.overflow != nil {
		_, err := m.overflow.Drain(context.Background())
		if !overflow.Fatal(err) {
			err = nil // the next tick tries again
		}
		m.keepsRunning(err)
	}
}

// keepsRunning reports whether the process continues after a step that returned err. If not, it stops the
// process, and fails the case unless an injected fault explains the error.
func (m *machine) keepsRunning(err error) bool {
	if err == nil && m.crash == nil {
		if m.dirSyncFailed && !m.cluster.o.Variants.RetrySync {
			m.cluster.failf("machine %d goes on after a failed directory fsync", m.ID)
		}
		return true
	}
	c, failure := m.cluster, host.ProcessCrash()
	_, panicked := errors.AsType[*host.PanicError](err)
	switch {
	case panicked:
		c.failf("machine %d: %v", m.ID, err)
	case m.crash != nil && m.crash.Kind.power():
		if c.injected == len(c.points) && c.images > 0 {
			c.found.images, c.found.all = m.Disk.Images(c.images, rand.New(rand.NewPCG(uint64(c.calls), 1)))
		}
		failure = host.PowerLoss(m.crash.Image)
	case m.crash != nil:
	case errors.Is(err, corrupt.ErrCorrupt) && m.corrupted && !m.syncFailed:
		if m.Up() && host.RejoinsAfterCorruption(c.design, c.situation.policy, len(c.machines)) {
			m.corruption = err
		}
	case errors.Is(err, engine.ErrFenced) && m.fenced:
	case m.edit.explains(err) && !m.syncFailed:
	case !vfs.Failed(err) && !errors.Is(err, engine.ErrUnavailable) && !(errors.Is(err, corrupt.ErrCorrupt) && m.corrupted):
		c.failf("machine %d stopped: %v", m.ID, err)
	case m.syncFailed: // the server refuses the directory until a reboot
		failure = host.RandomPowerLoss(m.random(uint64(c.calls)))
	}
	m.stop(failure)
	return false
}

// stop ends the process. It starts again at the next tick.
func (m *machine) stop(f host.Failure) {
	action := m.cluster.hosts.Crash(m.ID, f)
	m.Observe(observe.Event{Action: action})
	m.process, m.crash, m.restartAt = process{}, nil, m.cluster.ticks+1
	if action == observe.PowerLoss {
		m.syncFailed, m.unclean = false, true
		if m.cluster.restartsOpNumbers() {
			m.restartOpNumbers()
		}
	}
	if m.cluster.profile.volatile {
		*m.store = memstore.Store{Inject: m.store.Inject, Capacity: m.store.Capacity} // this also drops its delayed calls
	}
}
