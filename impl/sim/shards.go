package sim

import (
	"purgelab/impl/host"
	"purgelab/impl/meta"
	"purgelab/model/op"
)

// shardTable is the simulator's record of every shard; see placement.go. Its slices are indexed by shard.
type shardTable struct {
	*env
	script Script

	list      []shard // by serial number, then those created by restarts of op numbers
	lines     []lineage
	after     []int       // the successor after op numbers restarted, or 0
	committed []op.Number // the highest op that any replica knew to be committed
	sequences int         // restarts of op numbers so far
	creations []creation  // of the topic, with Options.Topics
}

func newShardTable(env *env, s Script) *shardTable {
	n := env.o.Shards()
	t := &shardTable{
		env: env, script: s, creations: []creation{{topic, 0}},
		list: make([]shard, n), lines: make([]lineage, n), after: make([]int, n), committed: make([]op.Number, n),
	}
	for p := range env.o.Partitions {
		t.list[p] = shard{op.Partition(p), 1}
		t.lines[p].First = 1
	}
	return t
}

// shard is the simulator's record of one partition, from its creation to its deletion. It holds the
// partition's ID and the latest incarnation seen so far. A recreated partition gets a new record.
// The zero value stands for a partition that has not been created yet.
type shard struct {
	partition   op.Partition
	incarnation op.Incarnation
}

func (s shard) dir() string { return host.Dir(s.partition, s.incarnation) }

// Shards returns an upper bound on the partitions that the simulator tracks in a run. A partition
// counts as a new one each time that it is recreated, or that a power loss erases its Raft log.
func (o *Options) Shards() int { return o.creatable() + o.Partitions*o.Losses }

// creatable returns the number of partitions that the metadata plane can create in a run, counting
// each recreation.
func (o *Options) creatable() int {
	if o.Topics || o.PlaneCommands > 0 {
		return o.Partitions * (1 + o.Recreations)
	}
	return o.Partitions + o.Recreations
}

// shardOf returns the index in the shardTable of the partition that p describes, and updates that entry
// with p's incarnation. A partition gets a new entry each time that it is deleted and recreated.
// The result is false if the run's options do not allow for that many entries.
func (t *shardTable) shardOf(p *meta.Partition) (int, bool) {
	h := int(p.Serial)
	if h >= t.o.creatable() {
		return 0, false
	}
	if p.Incarnation > t.list[h].incarnation { // another machine may know of a later one
		t.list[h] = shard{p.ID, p.Incarnation}
	}
	t.notifyEnded(h, p)
	return t.latestOf(h), true
}

// incarnationOf finds out which incarnation of partition h a data directory belongs to. It returns
// the partition's ID and that incarnation, or false if the directory belongs to none.
func (t *shardTable) incarnationOf(h int, dir string) (shard, bool) {
	at := t.list[h]
	for first := max(1, min(t.lines[h].First, at.incarnation)); at.incarnation >= first; at.incarnation-- {
		if at.dir() == dir {
			return at, true
		}
	}
	return shard{}, false
}

// notifyForced tells the client workload that an operator forces the successor of incarnation i, which has ended.
func (t *shardTable) notifyForced(h int, i op.Incarnation) {
	t.lines[h].forced = i
	if s, ok := t.script.(Incarnations); ok {
		s.Forcing(op.Partition(h))
	}
}

// notifyEnded tells the client workload about each incarnation of a partition that has ended since
// the last call. h is the simulator's index of the partition, and p is its current metadata.
func (t *shardTable) notifyEnded(h int, p *meta.Partition) {
	for ended := range t.lines[h].NewlyEnded(p) {
		lose := host.MayLose(t.o.Policy)
		if ended == t.lines[h].forced {
			lose |= op.LosesSynced
		}
		if s, ok := t.script.(Incarnations); ok {
			s.Ending(t.now, op.Partition(h), ended, lose)
		}
	}
}

// known returns, for each partition of the topic, the index of its newest entry in the shardTable. A
// partition gets a new entry whenever it is recreated.
func (t *shardTable) known() []int {
	latest := make([]int, t.o.Partitions)
	for h, s := range t.list {
		if s.incarnation > 0 {
			latest[s.partition] = h
		}
	}
	return latest
}

// superseded reports whether h is an outdated index of a partition. The simulator tracks a
// partition under a new index each time that a power loss erases its Raft log.
func (t *shardTable) superseded(h int) bool { return t.after[h] != 0 }

// latestOf maps h, a possibly outdated index of a partition, to the current one. The simulator
// tracks a partition under a new index each time that a power loss erases its Raft log.
func (t *shardTable) latestOf(h int) int {
	for t.after[h] != 0 {
		h = t.after[h]
	}
	return h
}

// moved tells the workload that a partition was deleted and recreated. The simulator tracks the new
// partition under a new index, which moved looks up by the given incarnation. It passes the old and
// the new index to the workload, or does nothing if it finds no new one.
func (t *shardTable) moved(from op.Partition, incarnation op.Incarnation) {
	s, ok := t.script.(Mover)
	if !ok || incarnation == 0 {
		return
	}
	for h, at := range t.list {
		if first := t.lines[h].First; first > 0 && at.partition == t.list[from].partition && first <= incarnation && incarnation <= at.incarnation && op.Partition(h) != from {
			s.Moved(from, op.Partition(h), incarnation)
		}
	}
}

// movedAway reports whether request r was refused because its target is gone: the partition was
// deleted, or runs a different incarnation. A refusal that only concerns an offset from an earlier
// incarnation does not count.
func (t *shardTable) movedAway(r *op.Request, reply *op.Reply) bool {
	means := r.Incarnation
	if means == 0 {
		means = t.list[r.Partition].incarnation
	}
	return reply.Code == op.UnknownPartition || reply.Code == op.StaleIncarnation && reply.Position.Incarnation != means
}

// resultOf picks one partition's entry from the reply to a metadata command, which has an entry for each
// affected partition. It returns UnknownPartition if the partition was recreated in the meantime.
func (t *shardTable) resultOf(list []meta.Result, shard op.Partition) meta.Result {
	at := t.list[shard]
	for _, r := range list {
		of := r.Incarnation == at.incarnation || t.lines[shard].First > 0 && t.lines[shard].First <= r.Incarnation && r.Incarnation < at.incarnation
		if r.Partition == at.partition && (r.Code != op.OK || of) {
			return r
		}
	}
	return meta.Result{Partition: at.partition, Code: op.UnknownPartition}
}
