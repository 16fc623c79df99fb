package crashpoints

import (
	"context"
	"errors"
	"math/rand/v2"
	"path"

	"github.com/hashicorp/go-hclog"

	"purgelab/impl/corrupt"
	"purgelab/impl/engine"
	"purgelab/impl/engine/store/memstore"
	"purgelab/impl/engine/store/overflow"
	"purgelab/impl/engine/tagged"
	"purgelab/impl/host"
	"purgelab/impl/meta"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/vfs"
	"purgelab/model/op"
)

const (
	heartbeatTicks, electionTicks = 2, 6
	metaDir, overflowDir          = "meta", "overflow"
	// reserveBytes is the disk reserve, half of which holds any snapshot of a script.
	reserveBytes = 1 << 20
)

// machine is one server: a replica of the metadata plane and one of the partition, on one disk. It
// treats them as purgelabd does, except that any failure restarts the whole process.
type machine struct {
	*host.Node[*replica.Replica]
	faults
	cluster *cluster
	store   *memstore.Store // nil for segment files
	// isolated and diskFull are set by situations.
	isolated, diskFull bool
	floor              op.Number // metadata before this op is not used
	corruption         error     // what the next replica is told; see replica.Config.Damaged
	restartAt          int       // the tick before which it stays down
	starts             uint64
	formatted          bool // its metadata replica

	process
}

// process is what a crash ends.
type process struct {
	plane     *meta.Machine // nil while the process is down
	planeBusy bool
	overflow  *overflow.Store
	sync      func() error // the fsync that the replica has asked for
	calls     []storeCall
	unswept   bool         // the store may have logs of earlier incarnations
	shutOutAt int          // the tick of a StoreFence, or 0
	worked    int          // the steps of disk work in this tick
	view      replica.View // before the current step, if calls are recorded
	eventful  bool         // the current step has changed what the invariants look at
	unsure    bool         // a directory fsync of either replica has failed
}

type storeCall struct {
	*engine.Call
	due int // tick
}

// random returns a source whose election timeouts differ between machines, restarts and purposes.
func (m *machine) random(purpose uint64) *rand.Rand {
	return rand.New(rand.NewPCG(m.starts<<8|uint64(m.ID), purpose))
}

func (m *machine) tapped() vfs.FS { return tap{m.FS(), m} }

func (m *machine) planeConfig(fs vfs.FS) meta.Config {
	return meta.Config{
		ID: m.ID, Members: host.Members(len(m.cluster.machines)), Cluster: host.ClusterID, FS: fs, Dir: metaDir,
		Initial: []meta.Placement{{}}, Sessions: 16, HeartbeatTicks: heartbeatTicks, ElectionTicks: electionTicks,
		Rand: m.random(0), Logger: discard, Defects: m.cluster.o.Defects,
	}
}

var discard = hclog.NewNullLogger()

// start starts the process, whose replica is opened once the metadata is recent enough.
func (m *machine) start() {
	m.starts++
	err := host.MakeDir(m.Disk.FS(), "mkdir", metaDir)
	if err == nil && m.cluster.rare {
		err = m.prepareDisk()
	}
	if err == nil && m.store != nil && !m.cluster.profile.volatile {
		m.overflow, err = overflow.Open(overflow.Options{Store: m.store, FS: m.tapped(), Dir: overflowDir})
	}
	if err == nil {
		err = func() (err error) {
			defer host.Recover(&err)
			m.plane, err = meta.Open(m.planeConfig(m.tapped()))
			return err
		}()
	}
	if m.survived(err) {
		m.planeBusy = true
		m.expectLoss(m.plane.Suspect())
		m.follow()
	}
}

// prepareDisk does what the server does before it opens anything.
func (m *machine) prepareDisk() error {
	for _, dir := range m.List(".", "") {
		if dir == overflowDir+"/" {
			continue
		}
		if err := replica.CheckVersions(m.tapped(), path.Clean(dir)); err != nil {
			return err
		}
	}
	if m.formatted {
		return nil
	}
	err := meta.Format(m.planeConfig(m.tapped()))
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

// follow brings the replica in line with the machine's copy of the metadata.
func (m *machine) follow() {
	if m.plane.Joining() || m.plane.View().Applied < m.floor {
		return
	}
	p := m.planned()
	m.floor = m.plane.View().Applied
	m.cluster.recordEnds(p)
	if !m.Up() || m.Outdated(p) {
		if m.Outdated(p) && m.Incarnation != 0 {
			m.corruption = nil
		}
		m.sync, m.calls = nil, nil
		err := m.Boot(p.Incarnation)
		if m.corruption = nil; !m.survived(err) {
			return
		}
		m.opened()
		m.checkDurable()
	}
	_, _ = m.FollowSeal(p), m.FollowIntents(p) // step handles their errors
}

// opened shows a replica that has begun to run to the invariant checker, and removes the directories and
// logs of earlier incarnations.
func (m *machine) opened() {
	if !m.Inspect() {
		return
	}
	c := m.cluster
	m.expectLoss(m.Replica.Report().Suspect)
	c.inspect(func() {
		c.watch.Booted(c.now(), m.ID, c.shard, m.Replica)
		if m.unswept = m.overflow != nil && m.Incarnation > 1; m.unswept && !c.rare {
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
	e.Time, e.Replica, e.Partition = c.now(), m.ID, c.shard
	switch e.Action {
	case "PurgeComplete", "PurgeDuplicate", "Serve", "Checkpoint", "CommitInstall":
		m.eventful = true
	case "NewIncarnation":
		if c.lineage.Begin(&e) {
			c.succession.Begin(&c.history, e.Time, 0, host.IncarnationReply(&e))
		}
	}
	c.watch.Observe(e)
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
	if !m.survived(err) {
		return
	}
	if m.Copying || member != 0 && member != m.Replica.View().Member {
		m.opened()
	}
	for _, message := range out.Messages {
		c.watch.Sent(c.shard, &message, m.Shift)
		if index, ok := host.Acknowledges(message.Raft); ok {
			c.watch.Acknowledged(m.ID, c.shard, index+m.Shift)
		}
		c.network = append(c.network, packet{from: m.ID, to: message.To, replica: &message})
	}
	for i := range out.Answers {
		c.client.answered(&out.Answers[i])
	}
	if len(out.Answers) > 0 && len(c.machines) == 1 {
		c.watch.Acknowledged(m.ID, c.shard, m.Replica.View().Committed)
	}
	if out.Sync != nil {
		m.sync = out.Sync
	}
	for _, call := range out.Calls {
		m.calls = append(m.calls, storeCall{call, c.ticks + c.profile.storeTicks})
	}
	if m.eventful {
		m.eventful = false
		c.inspect(func() { c.watch.Stepped(c.now(), m.ID, c.shard, m.Replica) })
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
	if !m.survived(err) {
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
		m.follow()
	}
}

// tick advances the machine's clock, and starts its process if that is due.
func (m *machine) tick() {
	c := m.cluster
	m.worked = 0
	if m.store != nil && c.ticks == m.lateAt {
		m.store.Deliver()
	}
	if m.shutOutAt > 0 && c.ticks > m.shutOutAt+outageTicks { // a process that only reads does not notice
		m.stop(host.ProcessCrash())
	}
	if m.plane == nil {
		if c.ticks >= m.restartAt && (m.lasting == nil || m.lasting.Kind != LastingCrash) {
			m.start()
		}
		return
	}
	m.Report(m.plane)
	if m.stepPlane(meta.Input{Tick: true}); m.Up() {
		m.step(replica.Input{Tick: true})
	}
	if m.unswept {
		_ = m.sweep() // the next tick tries again
		m.survived(nil)
	}
	if m.overflow != nil {
		_, err := m.overflow.Drain(context.Background())
		if !overflow.Fatal(err) {
			err = nil // the next tick tries again
		}
		m.survived(err)
	}
}

// survived reports whether the process goes on after a step that returned err. Otherwise it takes the
// machine down, and fails the case unless a fault explains the error.
func (m *machine) survived(err error) bool {
	if err == nil && m.crash == nil {
		if m.unsure && !m.cluster.o.Variants.RetrySync {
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
		if c.struck == len(c.points) && c.images > 0 {
			c.found.images, c.found.all = m.Disk.Images(c.images, rand.New(rand.NewPCG(uint64(c.calls), 1)))
		}
		failure = host.PowerLoss(m.crash.Image)
	case m.crash != nil:
	case errors.Is(err, corrupt.ErrCorrupt) && m.damaged && !m.syncFailed:
		if m.Up() && host.RejoinsAfterCorruption(c.design, c.situation.policy, len(c.machines)) {
			m.corruption = err
		}
	case errors.Is(err, engine.ErrFenced) && m.fenced:
	case m.altered.explains(err) && !m.syncFailed:
	case !vfs.Failed(err) && !errors.Is(err, engine.ErrUnavailable) && !(errors.Is(err, corrupt.ErrCorrupt) && m.damaged):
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
	if action == "PowerLoss" {
		m.syncFailed, m.unclean = false, true
		if m.cluster.restartsSequence() {
			m.restartSequence()
		}
	}
	if m.cluster.profile.volatile {
		*m.store = memstore.Store{Inject: m.store.Inject, Capacity: m.store.Capacity} // its delayed calls end too
	}
}
