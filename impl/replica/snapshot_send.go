package replica

import (
	"errors"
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
	sender       *transfer.Sender // nil before the first request
	generation   op.Generation    // of the latest offer
	catchingUp   []catchUp
	warnedTooBig bool // "too large" was logged since the last successful offer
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

// holds reports whether id identifies the snapshot that is currently offered to the member.
func (o *offers) holds(member, id uint64) bool {
	if o.sender == nil {
		return false
	}
	m := o.sender.Manifest(member)
	return m != nil && m.ID() == id
}

func (r *Replica) sendTransfer(to int, m *transfer.Message) {
	r.send(to, Message{Member: r.dir.Member.ID, Transfer: m})
}

// serveSnapshot answers a peer's request for a snapshot's manifest or chunks.
//
// Normally only an up-to-date leader answers. But a replica of a new incarnation must fetch the
// previous incarnation's state before it can start, and any replica that has that state may serve
// it. That is safe because a snapshot holds only committed ops, and the requester acknowledges
// nothing beyond the previous incarnation's log.
func (r *Replica) serveSnapshot(from *Message, q *transfer.Request) error {
	o, member, committed := &r.offers, from.Member, op.Number(0)
	state, standing := r.eng, r.senderStanding()
	r.defectOfferStaleState(&state, &standing)
	if forBase := from.Base != nil && len(r.lineage.spans) > 0; !forBase {
		committed = r.committed
		if q.Offer == 0 {
			r.refreshOffer(member)
		}
		if o.sender == nil || !o.sender.Holds(member) {
			if err := standing.Check(); err != nil {
				return r.cannotOffer(err)
			}
		}
		if !r.raft.leading {
			return nil
		}
	}
	r.node.Fetching(member)
	if o.sender == nil {
		o.sender = transfer.NewSender(transfer.SenderOptions{
			ChunkBytes: r.cfg.Transfer.ChunkBytes, Budget: r.cfg.Transfer.Budget, IdleTicks: idleTicks, Defects: r.cfg.Defects,
		})
	}
	if q.Offer != 0 {
		if m := o.sender.Request(member, q); m != nil {
			r.sendTransfer(from.From, m)
		}
		return nil
	}
	m := o.sender.Manifest(member)
	if base := r.lineage.base; m != nil && from.Base != nil && base != nil && m.Point.Applied+1 < base.First() {
		// The ops after this snapshot are now compacted, so the receiver could not complete its base.
		o.sender.Drop(member)
		m = nil
	}
	if m == nil {
		var err error
		if m, err = o.sender.Offer(member, state, r.termOf); err != nil {
			return r.cannotOffer(err)
		}
		o.warnedTooBig, o.generation = false, m.Point.Generation
		r.emit(observe.Event{Action: observe.OfferTransfer, Op: m.Point.Applied, Term: m.Term, Generation: m.Point.Generation, Boundary: m.Point.Boundary, Last: committed})
	}
	r.sendTransfer(from.From, &transfer.Message{Offer: m, ID: m.ID()})
	return nil
}

// senderStanding returns what decides whether this replica may send a snapshot: whether it may have
// lost writes, whether it is serving, and how far it has applied its committed ops.
//
// A leader may need the snapshot's receiver to form a quorum, so two cases are allowed to avoid a
// deadlock. First, the leader need not have committed an op in its own term. That is safe because a
// snapshot holds only committed ops. Second, a rejoining replica, which otherwise may not send, may
// do so if it was elected during joint consensus. As leader, it holds every committed op.
func (r *Replica) senderStanding() transfer.Standing {
	suspect := r.group.joining && !r.raft.leading
	return transfer.Standing{Suspect: suspect, Serving: r.serving || r.onlyBehindStore(), Applied: r.applied, Must: r.committed}
}

// termOf returns the term of the last op of a checkpoint. A replica that has skipped later ops has dropped that term
// with its journal, so it refuses to offer the checkpoint.
func (r *Replica) termOf(n op.Number) (uint64, error) {
	if r.hasGap() {
		return 0, &transfer.Refusal{Reason: transfer.Behind, What: "last op applied by the sender", Want: r.lineage.opOf(r.jr.First() - 1), Got: r.applied}
	}
	return r.jr.Term(r.lineage.indexOf(n))
}

// cannotOffer handles a failure to offer a snapshot. If only a suitable checkpoint is missing, it
// schedules one.
func (r *Replica) cannotOffer(err error) error {
	reason, refused := transfer.Refused(err)
	if !refused && !errors.Is(err, engine.ErrNoPoint) {
		return r.retryUpkeep(err)
	}
	level := hclog.Debug
	if reason == transfer.TooLarge && !r.offers.warnedTooBig { // no member can catch up until it shrinks
		level, r.offers.warnedTooBig = hclog.Warn, true
	}
	r.logError(level, "cannot offer a snapshot", err)
	if u := &r.upkeep; refused {
		r.emit(refusalEvent(reason))
	} else if u.checkpoint == nil {
		u.opsSinceCheckpoint = max(u.opsSinceCheckpoint, r.cfg.CheckpointOps)
	}
	return nil
}

func (r *Replica) sendChunk() error {
	to, m, err := r.offers.sender.Next()
	if err != nil {
		return r.retryUpkeep(err)
	}
	if m != nil {
		r.node.Fetching(to)
		r.givingWay.blocked = 0 // the next op may only be waiting for this transfer
		r.sendTransfer(memberid.Machine(to), m)
	}
	return nil
}

// offerInstalled drops the snapshot offer to a member that has installed the snapshot.
func (r *Replica) offerInstalled(member uint64) {
	o := &r.offers
	if r.raft.leading {
		has := r.lineage.indexOf(o.sender.Manifest(member).Point.Applied)
		o.catchingUp = slices.DeleteFunc(o.catchingUp, func(x catchUp) bool { return x.member == member })
		o.catchingUp = append(o.catchingUp, catchUp{member: member, has: has, behind: r.jr.Last() - has, left: idleTicks})
	}
	o.sender.Drop(member)
	r.node.Fetched(member, true)
}

// tickOffers runs on each tick, and drops the offered snapshots that no follower is fetching.
func (r *Replica) tickOffers() {
	if r.offers.sender == nil {
		return
	}
	r.tickCatchUp()
	for _, to := range r.offers.sender.Tick() {
		r.node.Fetched(to, false)
	}
}

// tickCatchUp stops holding back compaction for a lagging member once it has reached the last
// checkpoint. It also gives up on a member that is down or slower than the log grows, which would
// otherwise block compaction forever.
func (r *Replica) tickCatchUp() {
	var rest []catchUp
	for _, x := range r.offers.catchingUp {
		match, ok := r.node.Match(x.member)
		x.has = max(x.has, match)
		if behind := r.jr.Last() - x.has; behind < x.behind {
			x.behind, x.left = behind, idleTicks
		}
		caughtUp := ok && match >= r.lineage.indexOf(r.upkeep.durable)
		if x.left--; !caughtUp && x.left > 0 {
			rest = append(rest, x)
		}
	}
	r.offers.catchingUp = rest
}

// withdrawOffers drops all snapshot offers of a replica that no longer leads.
func (r *Replica) withdrawOffers() {
	if o := &r.offers; o.sender != nil {
		o.sender.Close()
		o.sender, o.catchingUp = nil, nil
	}
}
