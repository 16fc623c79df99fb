package design

import (
	"purgelab/impl/observe"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/engine/tagged"
	"purgelab/model/op"
)

// Advance returns the design in which a purge moves the start offset to the end offset. Such a
// purge is an ordinary mutation (contract.Mutate): it needs neither the metadata plane nor durable
// steps of its own, and the generation stays 0.
func Advance() Design {
	return Design{
		Traits:  Traits{LogsPurges: true, Rejoins: true},
		Storage: tagged.Factory{},
		steps:   advance{},
	}
}

// advance implements the purge design in which a purge only moves the start offset, like Kafka's
// DeleteRecords. It reuses the methods of the ordered design. Unlike there, a purge is applied in
// one step, as any other write is.
type advance struct{ ordered }

func (advance) admit(*Purger, *op.Request) Admission { return Accept }

func (advance) route(*Purger, op.Number, *op.Request) Route { return Execute }

// describeBoot adds the lowest offset still on disk to e, the trace event for a replica's startup.
// Deleted messages are removed from disk lazily, so that offset shows how far the removal has got.
func (advance) describeBoot(_ *Purger, e *observe.Event, found *engine.Report, _ op.Number) {
	e.Offset = found.Segments.Lowest
}
