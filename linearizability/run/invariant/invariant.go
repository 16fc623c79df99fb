// Package invariant checks the properties of spec/Properties.tla during a simulated run.
// It observes replica events, replica state after each restart and at intervals, and
// the replies to clients. It uses no randomness and changes nothing, so it does not
// affect the run.
//
// Compared with the linearizability check, it reports a violation earlier, names the violated
// property, and sees state that no client reads.
//
//	violation.go    a violation and its fields; properties.go lists what a design is checked for
//	report.go       the one way in which checks, including the simulator's, record a violation
//	cause.go        the documented causes that make a violation expected
//	history.go      the part of a history that those causes leave to be checked
//	log.go          committed ops and their effects agree on all replicas
//	boot.go         generations and bookmarks after a restart
//	recovery.go     votes, acknowledgements, offsets and sessions after a restart or install
//	probe.go        the same for replicas that recover from a copy of a disk
//	digest.go       members, settled purges and timestamps of replicas at the same op
//	install.go      installed snapshots; chunks.go checks the chunks that are sent
//	incarnation.go  what survives into a new incarnation
//	client.go       replies agree with each other; bounds.go checks their offsets
//	removal.go      no poll returns a message whose removal was acknowledged
//	progress.go     bookmarks belong to their generation and skip no message
//	plane.go        replies of the metadata plane
//	audit.go        a replica answers requests, applies no refused one and keeps purge intents
//	sessions.go     a model of the session table
//	planeaudit.go   the metadata plane against planemodel.go, a model of its commands
//	reset.go        the reset-record design; resetfloor.go checks its floors
//	resetmodel.go   a model of that design, with which resetstate.go compares its replicas
//
// For each partition the checker builds a reference log: the content of each op, and the state and
// bookmarks after it. The first replica to report an op defines it. The checker therefore cannot
// see a mistake that all replicas share. The linearizability check can see such a mistake. So can
// the model of reset-record, and those of the session table and the metadata plane, which are used
// only in runs with an Audit.
package invariant

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"purgelab/impl/meta"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// Checker checks the invariants of one run.
type Checker struct {
	parts []*reference
	// resets is nil unless the design is reset-record.
	resets   []*resetPart
	variants replica.Variants
	planned  map[uint64][]meta.Result // the metadata plane's first reply, by token
	intents  map[intent]uint64        // the token that received each intent
	last     map[op.Partition]intent  // highest acknowledged intent of the latest incarnation
	// promises records whether messages, and bookmarks, must survive a power loss on all
	// machines.
	promises [2]bool
	promised [][]promises // by partition and replica
	// replicated holds the highest op that any follower has acknowledged. No later op can be committed.
	replicated  map[lifetime]op.Number
	evicted     map[session]bool
	policy      replica.Policy
	sound       bool
	equalFloors bool   // see EqualFloors
	audit       *Audit // nil if the run has none
	sessions    int    // size of a session table, for the model of reset-record
	findings    findings
	waived      []Violation
	causes      occurrences
	// steps holds, by partition and replica, the event that the next call of Stepped follows, if any.
	steps     [][]observe.Action
	lastFault func(replica int) string // nil if it is not known
	during    occasion
	now       int64
	quiet     bool // the workload has ended
}

// reference is the expected log of one partition, against which all its replicas are checked. The
// first replica to report an entry defines it.
type reference struct {
	id op.Partition
	// incarnation is set for incarnations after the first. before is the previous
	// reference log, until the two have been compared.
	incarnation op.Incarnation
	before      *reference
	// aside is the reference log of an intermediate incarnation that never started. Its
	// replicas may have produced the state from which this one continues.
	aside  *reference
	agreed *op.Position
	// lastInherited is the last op that this log has from before. It is set with agreed.
	lastInherited op.Number

	forced     bool       // the next incarnation may lack any data
	ops        []opRecord // by op number
	committed  op.Number
	leaders    map[uint64]int // term -> replica that led in it
	proposed   map[proposal]op.Number
	purges     []purge                     // applied, ascending
	boundaries map[op.Generation]op.Number // the op of each of those
	keys       map[op.Key][]bookmarkChange
	replicas   []replicaState // by id
	clients    clientView
	stores     storeLog
	sessions   map[op.Session][]sessionUse // oldest first
	digests    map[op.Number]*digest
	// removedEarlier holds the messages that acknowledged requests had removed from earlier incarnations.
	removedEarlier map[op.Payload]removedMessage
	// resumesIn is the result of Checker.ResumesIn.
	resumesIn op.Generation
	// table is the session table, with an Audit.
	table tableModel
}

// opRecord is what the checker knows about one entry of the replicated log.
type opRecord struct {
	term  uint64 // 0: not known to be committed
	asked request
	asks  op.Kind // kind of client request, or 0
	did   effect
	// after is the state when the op was materialized.
	after    state
	executed *executed // set only with an Audit
	// These replicas first reported the commit and the effect. After a restart, a replica may contradict itself.
	committedBy, appliedBy int
}

// request describes what a log entry asks for; the type effect describes what it did. An empty kind
// means unknown.
type request struct {
	kind, key string
	offset    op.Offset
	count     int
	gen       op.Generation
}

// String prints the kind and the fields that are set, as in "store (key group-1, offset 3)".
func (r request) String() string {
	var fields []string
	if r.key != "" {
		fields = append(fields, "key "+r.key)
	}
	if r.offset != 0 || r.kind == "store" {
		fields = append(fields, fmt.Sprintf("offset %d", r.offset))
	}
	if r.count != 0 {
		fields = append(fields, fmt.Sprintf("count %d", r.count))
	}
	if r.gen != 0 {
		fields = append(fields, fmt.Sprintf("generation %d", r.gen))
	}
	if len(fields) == 0 {
		return r.kind
	}
	return fmt.Sprintf("%s (%s)", r.kind, strings.Join(fields, ", "))
}

// of names the client's request in place of the kind "other", which stands for several.
func (r request) of(asks op.Kind) request {
	if r.kind == "other" && asks != 0 {
		r.kind = asks.String()
	}
	return r
}

type effect = request

type state struct {
	gen        op.Generation
	start, end op.Offset
}

func (s state) String() string {
	return fmt.Sprintf("offsets [%d, %d) in generation %d", s.start, s.end, s.gen)
}

type purge struct {
	gen op.Generation
	op  op.Number
}

// proposal identifies a leader's proposal of a purge, by term and generation.
type proposal struct {
	gen  op.Generation
	term uint64
}

// bookmarkChange is one store or deletion of a bookmark.
type bookmarkChange struct {
	op      op.Number
	present bool
	offset  op.Offset
}

// replicaState is what the checker knows of one replica: its progress, and what it has
// acknowledged.
type replicaState struct {
	up       bool
	member   uint64        // its latest raft member ID
	last     op.Number     // last op that took effect since the boot
	applied  op.Number     // highest op that took effect in any boot
	gen      op.Generation // highest generation whose purge it completed
	switched op.Generation // highest generation it switched to
	settled  op.Generation // highest intent that it settled, as any member
	acked    op.Number     // last op that it acknowledged
	voted    uint64        // term of its last vote
	copied   bool          // it copied a state and has not booted since
	dataDir  string        // directory of its files at the last boot or install
}

func (r *replicaState) noteSettled(v *replica.View) { r.settled = max(r.settled, v.Facts.Settled) }

// New returns an invariant checker for a cluster of the given size.
func New(replicas, partitions, clients int) *Checker {
	c := &Checker{planned: map[uint64][]meta.Result{}, intents: map[intent]uint64{}, last: map[op.Partition]intent{}, evicted: map[session]bool{}}
	c.replicated, c.causes.since = map[lifetime]op.Number{}, map[scope]int64{}
	for p := range partitions {
		c.parts = append(c.parts, newReference(op.Partition(p), replicas, clients))
		c.promised = append(c.promised, make([]promises, replicas+1))
		c.steps = append(c.steps, make([]observe.Action, replicas+1))
	}
	return c
}

func newReference(id op.Partition, replicas, clients int) *reference {
	p := &reference{
		id: id, ops: make([]opRecord, 2, 256), leaders: map[uint64]int{}, proposed: map[proposal]op.Number{}, keys: map[op.Key][]bookmarkChange{},
		replicas: make([]replicaState, replicas+1), clients: newClientView(clients), stores: make(storeLog, replicas+1),
		sessions: map[op.Session][]sessionUse{}, digests: map[op.Number]*digest{},
	}
	for i := range p.stores {
		p.stores[i] = map[op.Key][]stored{}
	}
	return p
}

// Variants tells the checker which variants of the design the replicas run.
func (c *Checker) Variants(v replica.Variants) { c.variants = v }

func (p *reference) opRecord(n op.Number) *opRecord {
	if int(n) >= cap(p.ops) {
		p.ops = slices.Grow(p.ops, len(p.ops)/2) // append would copy a long log five times
	}
	for int(n) >= len(p.ops) {
		p.ops = append(p.ops, opRecord{})
	}
	return &p.ops[n]
}

// boundary returns the log index of the purge that began generation g, or 0 if it is unknown.
func (p *reference) boundary(g op.Generation) op.Number {
	return p.boundaries[g]
}

// lastPurge returns the op of the last purge up to op n, or 0.
func (p *reference) lastPurge(n op.Number) op.Number {
	if after, _ := slices.BinarySearchFunc(p.purges, n+1, purge.compare); after > 0 {
		return p.purges[after-1].op
	}
	return 0
}

func (u purge) compare(n op.Number) int { return cmp.Compare(u.op, n) }

func (p *reference) addPurge(u purge) {
	if p.boundaries == nil {
		p.boundaries = map[op.Generation]op.Number{}
	}
	at, _ := slices.BinarySearchFunc(p.purges, u.op, purge.compare)
	p.purges, p.boundaries[u.gen] = slices.Insert(p.purges, at, u), u.op
}
