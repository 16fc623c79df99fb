package problem

import (
	"context"

	"purgelab/model/broker"
	"purgelab/model/broker/internal/machine"
	"purgelab/model/op"
	"purgelab/model/operation"
	"purgelab/model/search"
)

// Contents describes the state of a model after a sequence of operations.
type Contents struct {
	// Stored lists the messages of a log or a stream, oldest first. It is empty for a queue.
	Stored []StoredMessage
	// End is the offset that the next message gets. It is 0 for a queue.
	End int64
	// Hash identifies the whole state, consumers included. The hashes of two sequences can be
	// compared if they differ only in the arguments of their last operation.
	Hash uint64
	// Changed reports whether the last operation changed the state.
	Changed bool
}

// StoredMessage is a message and its offset.
type StoredMessage struct {
	Offset  int64
	Payload op.Payload
}

// Execute runs operations one after another on the model of a new partition. It overwrites their
// times. It returns false if the model rejects one of their replies. If the rules permit several
// final states, the result describes one of them.
func Execute(rules broker.Rules, ops []operation.Op) (c Contents, ok bool) {
	for i := range ops {
		ops[i].Call, ops[i].Return = int64(2*i+1), int64(2*i+2)
	}
	rules.BeginsEmpty = true
	operation.LinkTransactions(ops)
	p := New(rules, ops)
	if len(p.Violations) > 0 || p.Unsupported != nil {
		return c, false
	}
	last := p.Initial()[0]
	if len(p.Steps) > 0 {
		found := search.Fast(context.Background(), &p.Problem, search.Limits{}, nil)
		if !found.Linearizable {
			return c, false
		}
		p.Walk(found.Order, func(step int32, before, after search.State) {
			ofLast := int(p.Steps[step].Op) == len(ops)-1 && !p.Parts[step].IsInstant()
			c.Changed, last = c.Changed || ofLast && before.Hash(search.All) != after.Hash(search.All), after
		})
	}
	entries, end := p.Machine.Contents(machine.Unfenced(last))
	for _, e := range entries {
		c.Stored = append(c.Stored, StoredMessage{e.Offset, e.Payload})
	}
	c.End, c.Hash = end, last.Hash(search.All)
	return c, true
}
