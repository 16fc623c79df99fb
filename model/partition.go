package model

import (
	"purgelab/model/broker"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// PartitionOf prepares the history of one partition of purgelab's replicas, from its creation on,
// for the linearizability checkers.
func PartitionOf(sem Semantics, ops []operation.Op) *broker.Partition {
	complete := true
	for i := range ops {
		complete = complete && !ops[i].Partial()
	}
	return broker.New(broker.Rules{
		Restarts: sem.Numbering == Restart, Sessions: sem.Sessions, Protocol: true, BeginsEmpty: true, Complete: complete,
	}, ops)
}

// Order converts a linearization found by search.Fast into a list of history operations. Pass the
// list to Verify, which verifies it on an independent model.
func Order(p *broker.Partition, order *search.Order) []Placed {
	out := make([]Placed, 0, len(order.Taken))
	p.Entries(order, func(e broker.Entry) { out = append(out, PlacedOf(e)) })
	return out
}

// PlacedOf converts one entry of a linearization for Verify.
func PlacedOf(e broker.Entry) Placed { return Placed{Open: e.Open, Index: e.Index, As: As(e.Kind)} }
