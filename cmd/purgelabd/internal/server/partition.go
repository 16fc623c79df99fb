package server

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"purgelab/impl/host"
	"purgelab/impl/meta"
	"purgelab/impl/node"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/framed"
	"purgelab/impl/storage/record"
	"purgelab/model/op"
)

const (
	// superviseTicks is the interval at which a supervisor looks at its replica.
	superviseTicks = 10
	// The pause before a failed replica is opened again doubles from minRetry to maxRetry. It
	// is reset once the replica has run for maxRetry.
	minRetry = 100 * time.Millisecond
	maxRetry = 30 * time.Second
)

// target is the desired state of a partition, copied from the cluster metadata. target.applied is
// the index in the metadata log at which the copy was taken.
type target struct {
	meta.Partition
	applied  op.Number
	nextBase meta.Source // the log that a forced incarnation would continue from
	restored meta.Restoration
}

// partition supervises the local replica of one partition on a goroutine of its own, so that
// a slow or failed replica does not hold up the others.
type partition struct {
	b     *Broker
	topic *topic
	id    op.Partition
	index int // within the topic
	log   hclog.Logger
	node  atomic.Pointer[node.Node] // nil while the replica is down
	// restoring is true while the incarnation is that of a backup. Its replica must serve nobody.
	restoring atomic.Bool
	wake      chan struct{}
	jobs      chan func(*target) // run on the supervisor

	mu      sync.Mutex
	target  target
	failure error      // why the replica is down; nil while it starts
	last    node.State // the replica's state when it went down
	epoch   int32      // the highest leader epoch that was reported
	catchUp catchUp
	// founding is true from the creation of the topic on a node that is up to date, until the replica
	// first stops.
	founding bool

	// Only the supervisor goroutine uses these fields.
	decisions host.Supervisor // decision logic shared with the simulator
	retired   op.Incarnation  // the directories below this incarnation are removed
	owned     bool            // the partition's directory names its topic
	damaged   error           // the corruption that stopped the replica
	givenUp   bool            // reopening cannot help before the process restarts
	retry     time.Duration
	retryAt   time.Time
}

func (b *Broker) newPartition(t *topic, id op.Partition, index int) *partition {
	return &partition{b: b, topic: t, id: id, index: index, log: b.log.With("topic", t.name, "index", index), wake: make(chan struct{}, 1), jobs: make(chan func(*target))}
}

func (b *Broker) partitionRoot(id op.Partition) string {
	return filepath.Join(b.cfg.Dir, partitionsDir, fmt.Sprint(id))
}

func (b *Broker) replicaDir(id op.Partition, i op.Incarnation) string {
	return filepath.Join(b.partitionRoot(id), host.Dir(id, i))
}

func (p *partition) root() string { return p.b.partitionRoot(p.id) }

// follow passes the partition's latest metadata to the goroutine that supervises its replica.
func (p *partition) follow(t target) {
	p.b.trace.intend(p, t.Highest())
	p.mu.Lock()
	p.target = t
	p.restoring.Store(p.topic.design != replica.ResetRecord && t.Incarnation < t.restored.Incarnation)
	p.mu.Unlock()
	signal(p.wake)
}

func (p *partition) currentTarget() target {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.target
}

// supervise manages the partition's local replica until the partition is removed or the broker stops.
func (p *partition) supervise() {
	ticks := time.NewTicker(superviseTicks * p.b.cfg.Tick)
	defer ticks.Stop()
	for p.b.ctx.Err() == nil {
		t := p.currentTarget()
		if !t.Deleted {
			p.tend(&t)
		} else if p.remove(t.applied) {
			return
		}
		var stopped <-chan struct{}
		if n := p.node.Load(); n != nil {
			stopped = n.Done()
		}
		select {
		case <-stopped:
			p.failed(p.stop())
		case job := <-p.jobs:
			job(&t)
		case <-p.wake:
		case <-ticks.C:
		case <-p.b.ctx.Done():
		}
	}
	p.b.fail(p.stop())
}

// tend reconciles the local replica with the partition's committed metadata t. It starts the
// replica, replaces it with one of a newer incarnation, or stops (seals) it because the partition
// may have lost acknowledged writes.
func (p *partition) tend(t *target) {
	if p.decisions.Outdated(&t.Partition) {
		p.failed(p.stop())
		p.decisions.Incarnation, p.damaged, p.retryAt = t.Incarnation, nil, time.Time{}
	}
	if p.node.Load() == nil && !p.givenUp && !time.Now().Before(p.retryAt) {
		p.failed(p.open(t))
	}
	n := p.node.Load()
	if n == nil {
		return
	}
	if p.decisions.Seal(&t.Partition) && !n.State().View.Sealed {
		p.log.Warn("sealing the partition", "incarnation", t.Incarnation)
		n.Seal()
	}
	if intents := p.decisions.NewIntents(&t.Partition); len(intents) > 0 {
		n.Learn(intents)
	}
	state := n.State()
	p.mu.Lock()
	if p.catchUp.look(&state.View, time.Now()) {
		p.founding = false
	}
	p.mu.Unlock()
	p.b.plane.stands(meta.Local{Partition: p.id, Incarnation: t.Incarnation, Standing: host.Standing(state.Standing)})
	if host.HasBase(&state.View) {
		p.retire(t)
	}
	// A sealed replica inspects its log only when it is opened. If the log was unusable or possibly
	// incomplete, reopen the replica: the missing data may be available again.
	if s := state.Standing; s.Sealed && (!s.Evidence.Intact || s.Copied) && !time.Now().Before(p.retryAt) {
		p.failed(p.stop())
		if !p.givenUp {
			p.backOff()
			p.failed(p.open(t))
		}
	}
}

// open starts the local replica. It formats the replica first if this node has never run the
// current incarnation (lifetime) of the partition's Raft log.
func (p *partition) open(t *target) error {
	b, c := p.b, &p.b.cfg
	o := node.Options{
		Root: p.root(), Dir: host.Dir(p.id, t.Incarnation), Tick: c.Tick, Send: b.replicaSender(), Disk: b.wrapDisk, Answered: p.answered,
		Replica: host.InServer(replica.Config{
			ID: c.ID, Members: host.Members(c.nodes()), Cluster: b.identity.get().Cluster, Partition: p.id, Incarnation: t.Incarnation,
			Design: p.topic.design, Policy: p.topic.policy, Base: host.Base(&t.Partition),
			Engine: b.engine(), BootID: c.BootID, Damaged: p.damaged, Defects: c.Defects, Sink: p, Logger: p.log,
			Compact: c.Compact, CheckpointOps: c.CheckpointOps, SegmentBytes: c.SegmentBytes, JournalBytes: c.JournalBytes,
			ElectionTicks: c.ElectionTicks,
		}, p.space),
	}
	if b.identity.get().Formatted[p.id] < t.Incarnation {
		if err := node.Format(o); err != nil {
			return err
		}
		if err := p.record(t.applied, func(r *nodeRecord) { r.Formatted[p.id] = t.Incarnation }); err != nil {
			return err
		}
	}
	p.damaged = nil
	n, err := node.Open(o)
	if err != nil {
		return err
	}
	p.recordOwner(t)
	p.decisions = host.Supervisor{Incarnation: t.Incarnation}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failure != nil {
		p.failure = nil
		b.restarts.Add(1)
		p.log.Info("restarted the replica")
	}
	p.node.Store(n)
	return nil
}

// record durably updates the file that identifies this node and lists its replicas. The callback
// edits the file's content. The file also stores the given op number, as the index in the metadata
// log that it is up to date with.
func (p *partition) record(applied op.Number, change func(*nodeRecord)) error {
	err := p.b.identity.update(func(r *nodeRecord) {
		r.Applied = max(r.Applied, applied)
		change(r)
	})
	if errors.Is(err, record.ErrNotSynced) {
		p.b.fail(err)
	}
	return err
}

// stop stops the replica cleanly, if it runs, and returns its error.
func (p *partition) stop() error {
	n := p.node.Load()
	if n == nil {
		return nil
	}
	err := n.Close()
	p.mu.Lock()
	p.last, p.catchUp, p.founding = n.State(), catchUp{}, false
	p.node.Store(nil)
	p.mu.Unlock()
	if errors.Is(err, corrupt.ErrCorrupt) && host.RejoinsAfterCorruption(p.topic.design, p.topic.policy, p.b.cfg.nodes()) {
		p.damaged = err
	}
	return err
}

// failed schedules the reopening of a replica that has stopped with err, which may be nil.
func (p *partition) failed(err error) {
	if err == nil {
		return
	}
	p.b.trace.end(p.topic, "a replica failed")
	p.mu.Lock()
	p.failure = err
	p.mu.Unlock()
	if _, misconfigured := errors.AsType[*engine.StorageError](err); misconfigured {
		p.b.fail(err)
		return
	}
	p.givenUp = errors.Is(err, node.ErrSyncFailed) || errors.Is(err, framed.ErrVersion) || errors.Is(err, engine.ErrFenced)
	if p.givenUp {
		p.log.Error("replica failed and stays down", "error", err)
		return
	}
	p.backOff()
	p.log.Error("replica failed, will restart", "delay", p.retry, "error", err)
}

func (p *partition) backOff() {
	if time.Since(p.retryAt) > maxRetry {
		p.retry = 0
	}
	p.retry = min(max(2*p.retry, minRetry), maxRetry)
	p.retryAt = time.Now().Add(p.retry)
}

// retire removes the directories of the partition's earlier incarnations. A new incarnation starts
// from a copy of an earlier one's log, so retire must run only after that copy is complete. If an
// operator ended an incarnation by force, its directory is kept for the operator instead.
func (p *partition) retire(t *target) {
	for i := range t.Earlier() {
		if i < p.retired {
			break
		}
		dir := p.b.replicaDir(p.id, i)
		var err error
		if i > t.Forced {
			err = os.RemoveAll(dir)
		} else if err = os.Rename(dir, dir+keptSuffix); err == nil {
			p.log.Warn("keeping an incarnation that was ended by force until it is removed as a leftover", "directory", dir+keptSuffix)
		}
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			p.log.Warn("failed to retire an earlier incarnation; the next start tries again", "error", err)
		}
		signal(p.b.removed)
	}
	p.retired = t.Incarnation
}

// remove deletes the partition's files, and reports whether they are gone. It first records the
// deletion in the node's identity file. After a restart the node may see metadata from before the
// deletion, and that record keeps it from creating the partition again.
func (p *partition) remove(applied op.Number) bool {
	if n := p.node.Swap(nil); n != nil {
		n.Kill()
	}
	p.b.plane.forget(p.id)
	if time.Now().Before(p.retryAt) {
		return false
	}
	err := p.record(applied, func(r *nodeRecord) { delete(r.Formatted, p.id) })
	if err == nil {
		err = os.RemoveAll(p.root())
	}
	p.b.deletions.attempted(err)
	if err != nil {
		p.backOff()
		p.log.Warn("failed to remove a deleted partition, will retry", "directory", p.root(), "error", err)
	}
	signal(p.b.removed)
	return err == nil
}

// Observe implements observe.Sink. It logs and counts the replica's notable events, such as an
// installed snapshot, and passes every event to the node's tracer.
func (p *partition) Observe(e observe.Event) {
	switch e.Action {
	case observe.CommitInstall:
		p.b.snapshots.Add(1)
		p.log.Info("installed a snapshot", "op", e.Op)
	case observe.RefuseTransfer, observe.DropTransfer:
		p.b.transferFailures.Add(1)
	case observe.BecomeLeader:
		p.log.Info("became leader", "term", e.Term)
	case observe.Joined:
		p.log.Info("rejoined as a voter")
	case observe.NewIncarnation:
		p.log.Warn("continuing in a new incarnation", "incarnation", e.Count, "agreed", e.Key, "forced", e.Kind == "forced")
	}
	p.b.trace.observe(p, &e)
}

// ObserveJournal implements observe.JournalSink.
func (p *partition) ObserveJournal(e observe.Event) { p.b.trace.observe(p, &e) }

func (p *partition) answered(q *op.Request, a *replica.Answer) { p.b.trace.reply(p, q, a) }
