package replica

import (
	"purgelab/impl/replica/internal/design"
	"purgelab/impl/replica/internal/discard"
	"purgelab/impl/replica/internal/session"
	"purgelab/impl/storage/engine"
)

// member is a replica in the mode running: a member of the partition's Raft group.
type member struct {
	opening
	cause startupCause

	// What it connects, and shares with its parts.
	ops      opLog
	raft     raftState
	eng      engine.Engine
	discards *discard.Engine // the layer of eng that discards messages
	store    messageStore
	answers  answers
	trace    tracer

	// The path of a write, from its proposal to its effect.
	proposer proposer
	applier  applier
	executor executor
	purger   *design.Purger
	sessions *session.Table
	sched    scheduler

	serving bool // recovery is complete
	ending  bool // it seals itself when the running fsync returns

	// Its parts; see the package comment.
	download  download
	offers    offers
	disk      fullDisk
	followers followers
	reads     reads
	upkeep    upkeep
	group     membership
}

// connectParts gives each part what it needs. The storage must be open.
func (m *member) connectParts() {
	cfg, ops, raft, out, log, trace := &m.cfg, &m.ops, &m.raft, &m.out, &m.log, &m.trace
	inStore, retry := m.store.remote != nil, &m.sched.upkeep
	m.trace.eng = m.eng
	m.store.ops, m.store.storageErrors = ops, cfg.StorageErrors
	m.answers = answers{out: out, raft: raft, store: &m.store}
	m.sched = scheduler{apply: backoff{log: log}, cleanup: backoff{log: log}, upkeep: backoff{log: log}}
	m.purger = m.design.NewPurger(m.eng, cfg.Defects)

	m.download = download{cfg: cfg, dir: &m.dir, ops: ops, eng: m.eng, room: &m.disk, retry: retry, out: out, log: log, trace: trace}
	m.offers = offers{cfg: cfg, self: raft.id, ops: ops, progress: raft, retry: retry, out: out, log: log, trace: trace}
	m.disk = fullDisk{
		cfg: cfg, dir: &m.dir, ops: ops, raft: raft, discards: m.discards, inStore: inStore, safe: &m.safe,
		journal: &m.upkeep, snapshots: &m.download, log: log, trace: trace,
	}
	m.followers = followers{cfg: cfg, ops: ops, raft: raft, safe: &m.safe, out: out, log: log}
	m.reads = reads{
		cfg: cfg, ops: ops, eng: m.eng, bounded: m.reads.bounded, discards: m.discards, purger: m.purger, erases: m.design.Erases,
		answers: &m.answers, log: log, trace: trace,
	}
	m.upkeep = upkeep{
		cfg: cfg, dir: &m.dir, ops: ops, raft: raft, eng: m.eng, backlog: m.upkeep.backlog, inStore: inStore,
		retry: retry, out: out, trace: trace,
	}
	m.group = membership{cfg: cfg, dir: &m.dir, raft: raft, out: out, log: log, trace: trace}
}
