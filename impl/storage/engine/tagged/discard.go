package tagged

import (
	"fmt"

	"purgelab/impl/storage/engine"
	"purgelab/model/op"
)

// CanDiscard implements engine.Discarder.
func (e *Engine) CanDiscard() bool { return e.msgs.segs != nil && !e.msgs.segs.Replaying() }

// Discard implements engine.Discarder.
func (e *Engine) Discard(start op.Offset) {
	if f := &e.facts; start < f.Start || start > f.End {
		panic(fmt.Sprintf("engine: cannot discard up to offset %d, which is outside the range %d to %d", start, f.Start, f.End))
	}
	e.facts.Start = start
}

// Skip implements engine.Discarder.
func (e *Engine) Skip(n op.Number, eff engine.Effect) error {
	if e.cp.Start < e.cp.End {
		panic(fmt.Sprintf("engine: cannot skip op %d, because the checkpoint needs the offsets %d to %d", n, e.cp.Start, e.cp.End))
	}
	after := e.facts
	after.Take(n, eff)
	after.Start = after.End
	e.msgs.segs.SkipTo(after.End, eff.Timestamp)
	if err := e.Apply(n, engine.Effect{}); err != nil {
		return err
	}
	e.facts, e.unclaimed = after, true
	return nil
}
