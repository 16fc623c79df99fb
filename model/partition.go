package model

import (
	"purgelab/model/broker"
	"purgelab/model/broker/problem"
	"purgelab/model/operation"
)

// PartitionOf prepares the history of one partition of purgelab's replicas, from its creation on,
// for the linearizability checkers.
func PartitionOf(sem Semantics, ops []operation.Op) *problem.Partition {
	complete := true
	for i := range ops {
		complete = complete && !ops[i].Partial()
	}
	return problem.New(broker.Rules{
		Restarts: sem.Numbering == Restart, Sessions: sem.Sessions, Protocol: true, BeginsEmpty: true, Complete: complete,
	}, ops)
}

// PlacedOf converts one entry of a linearization for Verify.
func PlacedOf(e broker.Entry) Placed { return Placed{Open: e.Open, Index: e.Index, As: As(e.Kind)} }
