package problem

import (
	"purgelab/model/broker"
	"purgelab/model/broker/internal/log"
	"purgelab/model/search"
)

// Entries walks a linearization in order, and calls visit for each executed operation and each
// rollback of the log. It works only for log brokers (Rules.Kind is Log), not for streams or queues.
func (p *Partition) Entries(order *search.Order, visit func(broker.Entry)) {
	list := p.log().EntryLister(visit)
	p.Walk(order, func(step int32, _, after search.State) { list(step, after) })
}

// Chain prepares the verification of a stored linearization. It returns a copy of the history whose
// operations are constrained to that order, so a linearizability check of the copy passes only if
// the order is valid. Retries and the starts of new incarnations stay unconstrained.
//
// The result omits is true if the order leaves out an operation that has a reply. Chain works only
// for log brokers (Rules.Kind is Log).
func (p *Partition) Chain(order []broker.Entry) (ordered *Partition, omits bool, err error) {
	h, omits, err := p.log().Chain(order)
	if err != nil {
		return nil, false, err
	}
	return &Partition{History: h}, omits, nil
}

func (p *Partition) log() *log.Model { return p.Machine.(*log.Model) }
