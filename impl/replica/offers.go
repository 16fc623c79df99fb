package replica

import (
	"errors"
	"math"
	"slices"

	"github.com/hashicorp/go-hclog"

	"purgelab/impl/internal/memberid"
	"purgelab/impl/observe"
	"purgelab/impl/storage/engine"
	"purgelab/impl/transfer"
	"purgelab/model/op"
)

// This file is the sending side of a state transfer. The leader offers its last durable
// checkpoint to a member that needs compacted ops, and sends the messages in chunks, within
// a budget per tick. It keeps the checkpoint, and the log above it, until that member has
// installed the snapshot and caught up.

// idleTicks is how long a leader keeps a snapshot offer, or log entries, for a lagging member that
// makes no progress.
const idleTicks = 2 * fetchTicks * fetchTries

// offers tracks the snapshots and log entries that this replica keeps for lagging members.
type offers struct {
	cfg      *Config
	self     uint64 // this member
	ops      *opLog
	progress followerProgress
	retry    *backoff
	out      *outbox
	log      *logger
	trace    *tracer

	sender     *transfer.Sender // nil before the first request
	askedIn    op.Generation    // this replica's generation when a follower last asked for a snapshot
	catchingUp []catchUp
}

// followerProgress is what offers needs of Raft; see consensus.Node.
type followerProgress interface {
	Match(member uint64) (match op.Number, active bool)
	Fetching(member uint64)
	Fetched(member uint64, ok bool)
}

// supplier describes a replica at the time when another one asks it for a snapshot.
type supplier struct {
	state    engine.Engine
	standing transfer.Standing
	leading  bool
	barred   bool // its states allow no new offer, not even for a base
}

// catchUp tracks a follower that has installed a snapshot and now needs the log entries after it,
// which the leader therefore must not compact yet.
type catchUp struct {
	member uint64
	has    op.Number // last raft index that the follower holds
	behind op.Number // smallest distance to the end of the log so far
	left   int       // ticks until the leader stops waiting, unless behind shrinks
}

func (o *offers) hasChunk() bool { return o.sender != nil && o.sender.Work() }

// lowest returns the op number of the oldest snapshot that this replica is currently serving to a
// follower, or false if it is serving none.
func (o *offers) lowest() (n op.Number, ok bool) {
	if o.sender == nil {
		return 0, false
	}
	return o.sender.Lowest()
}

// compactable returns the Raft index up to which the journal may drop its entries, as far as lagging members are concerned.
func (o *offers) compactable() op.Number {
	n := op.Number(math.MaxUint64)
	if low, ok := o.lowest(); ok {
		n = o.ops.indexOf(low)
	}
	for _, x := range o.catchingUp {
		n = min(n, x.has)
	}
	return n
}

// wake retries the chunks that wait for the store.
func (o *offers) wake() {
	if o.sender != nil {
		o.sender.Wake()
	}
}

// dropBelow drops the offer to a member if that snapshot ends before op n.
func (o *offers) dropBelow(member uint64, n op.Number) {
	if o.sender != nil && o.sender.Holds(member) && o.sender.Manifest(member).Point.Applied < n {
		o.sender.Drop(member)
	}
}

// holds reports whether id identifies the snapshot that is currently offered to the member.
func (o *offers) holds(member, id uint64) bool { return o.sender != nil && o.sender.Offers(member, id) }

func (o *offers) send(to int, m *transfer.Message) {
	o.out.send(to, Message{Member: o.self, Transfer: m})
}

// isForBase reports whether a request for a snapshot comes from a replica that copies its base.
func (o *offers) isForBase(request *Message) bool { return request.Base != nil && len(o.ops.spans) > 0 }

// serve answers a peer's request for a snapshot's manifest or chunks. It returns engine.ErrNoPoint if only a suitable
// checkpoint is missing.
//
// Normally only an up-to-date leader answers. But a replica of a new incarnation must fetch the
// previous incarnation's state before it can start, and any replica that has that state may serve
// it. That is safe because a snapshot holds only committed ops, and the requester acknowledges
// nothing beyond the previous incarnation's log.
func (o *offers) serve(from *Message, s *supplier) error {
	q, member, committed := from.Transfer.Request, from.Member, op.Number(0)
	if !o.isForBase(from) {
		committed, o.askedIn = s.standing.Must, s.state.Facts().Generation
		if o.sender == nil || !o.sender.Holds(member) {
			if err := s.standing.Check(); err != nil {
				return o.cannotOffer(err)
			}
		}
		if !s.leading {
			return nil
		}
	}
	o.progress.Fetching(member)
	if o.sender == nil {
		o.sender = transfer.NewSender(transfer.SenderOptions{
			ChunkBytes: o.cfg.Transfer.ChunkBytes, ManifestBytes: o.cfg.Transfer.ManifestBytes, Budget: o.cfg.Transfer.Budget,
			IdleTicks: idleTicks, Defects: o.cfg.Defects,
		})
	}
	if q.Offer != 0 {
		if m := o.sender.Request(member, q); m != nil {
			o.send(from.From, m)
		}
		return nil
	}
	m := o.sender.Manifest(member)
	if base := o.ops.base; m != nil && from.Base != nil && base != nil && m.Point.Applied+1 < base.First() {
		// The ops after this snapshot are now compacted, so the receiver could not complete its base.
		o.sender.Drop(member)
		m = nil
	}
	if m == nil {
		termOf := func(n op.Number) (uint64, error) { return o.termOf(n, s.barred) }
		var err error
		if m, err = o.sender.Offer(member, s.state, termOf); err != nil {
			return o.cannotOffer(err)
		}
		o.trace.emit(observe.Event{Action: observe.OfferTransfer, Op: m.Point.Applied, Term: m.Term, Generation: m.Point.Generation, Boundary: m.Point.Boundary, Last: committed})
	}
	o.send(from.From, o.sender.Describe(member, q))
	return nil
}

// termOf returns the term of the last op of a checkpoint. A replica that has skipped later ops has dropped that term
// with its journal, so it refuses to offer the checkpoint.
func (o *offers) termOf(n op.Number, barred bool) (uint64, error) {
	if barred {
		return 0, &transfer.Refusal{Reason: transfer.Behind, What: "last op applied by the sender", Want: o.ops.opOf(o.ops.jr.First() - 1), Got: o.ops.applied}
	}
	return o.ops.jr.Term(o.ops.indexOf(n))
}

// cannotOffer handles a failure to offer a snapshot. It returns engine.ErrNoPoint, and errors that stop the replica.
func (o *offers) cannotOffer(err error) error {
	reason, refused := transfer.Refused(err)
	if !refused && !errors.Is(err, engine.ErrNoPoint) {
		return o.retry.after(err)
	}
	o.log.failure(hclog.Debug, "cannot offer a snapshot", err)
	if !refused {
		return err
	}
	o.trace.emit(refusalEvent(reason))
	return nil
}

// sendChunk sends a requested chunk, and reports whether it had one.
func (o *offers) sendChunk() (sent bool, err error) {
	to, m, err := o.sender.Next()
	if err != nil {
		return false, o.retry.after(err)
	}
	if m != nil {
		o.progress.Fetching(to)
		o.send(memberid.Machine(to), m)
	}
	return m != nil, nil
}

// installed drops the snapshot offer to a member that has installed the snapshot.
func (o *offers) installed(member uint64, leading bool) {
	if leading {
		has := o.ops.indexOf(o.sender.Manifest(member).Point.Applied)
		o.catchingUp = slices.DeleteFunc(o.catchingUp, func(x catchUp) bool { return x.member == member })
		o.catchingUp = append(o.catchingUp, catchUp{member: member, has: has, behind: o.ops.jr.Last() - has, left: idleTicks})
	}
	o.sender.Drop(member)
	o.progress.Fetched(member, true)
}

// tick runs on each tick, and drops the offered snapshots that no follower is fetching.
func (o *offers) tick(durable op.Number) {
	if o.sender == nil {
		return
	}
	o.tickCatchUp(durable)
	for _, to := range o.sender.Tick() {
		o.progress.Fetched(to, false)
	}
}

// tickCatchUp stops holding back compaction for a lagging member once it has reached the last
// checkpoint. It also gives up on a member that is down or slower than the log grows, which would
// otherwise block compaction forever.
func (o *offers) tickCatchUp(durable op.Number) {
	var rest []catchUp
	for _, x := range o.catchingUp {
		match, ok := o.progress.Match(x.member)
		x.has = max(x.has, match)
		if behind := o.ops.jr.Last() - x.has; behind < x.behind {
			x.behind, x.left = behind, idleTicks
		}
		caughtUp := ok && match >= o.ops.indexOf(durable)
		x.left--
		if !caughtUp && x.left > 0 {
			rest = append(rest, x)
		}
	}
	o.catchingUp = rest
}

// withdraw drops all snapshot offers of a replica that no longer leads.
func (o *offers) withdraw() {
	if o.sender != nil {
		o.sender.Close()
		o.sender, o.catchingUp = nil, nil
	}
}

// sendBasePart sends a peer entries of the previous incarnation's log, beginning at the given op.
// The peer must copy that log before it can start in the new incarnation.
func (o *offers) sendBasePart(to int, from op.Number) (err error) {
	l, p := &o.ops.lineage, &BasePart{From: from}
	for _, s := range l.spans {
		p.Segments = append(p.Segments, wireSpan(s))
	}
	if l.base != nil {
		p.First = l.base.First()
		if p.First <= from && from <= l.baseLast() {
			if p.Entries, err = l.base.Entries(from, l.baseLast()+1, applyBytes); err != nil {
				return err
			}
		}
	}
	if p.Segments != nil {
		o.out.send(to, Message{Base: p})
	}
	return nil
}
