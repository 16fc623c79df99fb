package design

import (
	"purgelab/impl/engine"
	"purgelab/impl/engine/tagged"
	"purgelab/impl/observe"
	"purgelab/model/op"
)

// Advance returns the design in which a purge moves the start offset to the end offset. Such a
// purge is an ordinary mutation (contract.Mutate): it needs neither the metadata plane nor durable
// steps of its own, and the generation stays 0.
func Advance() Design {
	return Design{
		Traits:  Traits{LogsPurges: true, Rejoins: true},
		Storage: tagged.Factory{},
		rules:   advance{},
	}
}

// advance implements the purge design in which a purge only moves the start offset, like Kafka's
// DeleteRecords. It embeds ordered, the design that purges at an op in the log, but applies a purge
// like any other write, without Purger.Apply.
type advance struct{ ordered }

func (advance) admit(*Purger, *op.Request) Admission { return Accept }

func (advance) route(*Purger, op.Number, *op.Request) Route { return Execute }

// describeBoot adds the lowest stored offset to the Boot trace event e. That offset shows how much
// of the deleted data has been removed from disk.
func (advance) describeBoot(_ *Purger, e *observe.Event, found *engine.Report, _ op.Number) {
	e.Offset = found.Segments.Lowest
}
