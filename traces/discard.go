package traces

import (
	"fmt"

	"purgelab/impl/observe"
	"purgelab/model/op"
)

// discardRule is the schema of the event with which a replica on a full disk gives up messages ahead of their removal.
// spec/trace/TraceDiscard.tla has its rules.
var discardRule = Rule{Action: observe.Discard, Needs: words("op"), May: words("offset"),
	Local: words("op g o ap st en"),
	Code:  "impl/replica: discardStep"}

// supplyRemoval extends the specification's log up to the op that a Discard names, so that TLC can compute its cut. It
// does nothing if the trace ends before the effects of those ops are known.
func (b *builder) supplyRemoval(l Line) {
	for n := b.local.known + 1; n <= l.Op; n++ {
		if _, ok := b.ownLog().effects[n]; !ok {
			return
		}
	}
	b.supplyOps(l.Op, l)
}

// discardReason explains a rejection by the rules of a discard, or returns "".
func discardReason(s step, f specState) string {
	cut := func(part string) string {
		return fmt.Sprintf("offset %d of generation %d", f.number("discard", part, "o"), f.number("discard", part, "g"))
	}
	generation, start := f.number("discard", "cut", "g"), f.number("discard", "cut", "o")
	discarding := f.number("now", "gen") < generation || f.number("now", "gen") == generation && f.number("now", "start") < start
	switch {
	case s.Action == observe.Discard && s.Op <= op.Number(f.number("now", "applied")):
		return fmt.Sprintf("the replica discards messages for op %d, which it has already applied", s.Op)
	case s.Action == observe.Discard && !s.misreportsOffsets(f):
		return fmt.Sprintf("the replica discards the messages below offset %d of generation %d, but that is not a new start as of op %d",
			s.Offset, s.Generation, s.Op)
	case s.Action == observe.Discard:
		return stateReason(s, f)
	case discarding && (s.Action == Serve || s.Action == Answer || s.Action == OfferTransfer):
		return fmt.Sprintf("the replica has discarded the messages below %s, and has not applied their removal", cut("cut"))
	case cut("cut") != cut("saved") && (s.Action == Materialize || s.Action == PurgeBegin || s.Action == PurgeDuplicate):
		return fmt.Sprintf("the replica applies op %d before a checkpoint has saved its discard below %s", s.Op, cut("cut"))
	}
	return ""
}
