package model

import (
	"purgelab/linearizability/foreign"
	"purgelab/linearizability/history"
	"purgelab/model/broker"
	"purgelab/model/search"
)

// NewPartition prepares a history of one partition of purgelab's replicas for the linearizability
// checkers.
func NewPartition(sem Semantics, ops []Operation) *broker.Partition {
	converted, complete := make([]foreign.Op, len(ops)), true
	for i := range ops {
		o := &ops[i]
		n := history.Op{Process: o.Client, Request: o.Request, Again: o.Again, Partial: o.Partial, Call: o.Call, Return: o.Return, Line: o.Line}
		switch {
		case o.Reply != nil:
			n.Outcome, n.Reply = history.Answered, o.Reply
		case o.Promise != nil:
			n.Outcome, n.Reply = history.Accepted, o.Promise
		default:
			n.Return = history.Never
		}
		converted[i], complete = foreign.OfNative(&n), complete && !o.Partial
	}
	return broker.New(broker.Rules{
		Restarts: sem.Numbering == Restart, Sessions: sem.Sessions, Protocol: true, BeginsEmpty: true, Complete: complete,
	}, converted)
}

// Order converts a linearization found by search.Fast into a list of history operations. Pass the
// list to Replay, which verifies it on an independent model.
func Order(p *broker.Partition, order *search.Order) []Placed {
	out := make([]Placed, 0, len(order.Taken))
	p.Entries(order, func(e broker.Entry) { out = append(out, Placed{Open: e.Open, Index: e.Index, As: As(e.Kind)}) })
	return out
}
