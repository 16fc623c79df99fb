package traffic

import (
	"context"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// For a broker with opaque positions, the generator's offsets are indexes into the list of
// the positions that appends have returned. No request names any other position.

// plain returns a position in the form that requests use: an offset without its purge generation
// or, if the broker's positions are opaque IDs, the position unchanged.
func plain(at *operation.Position) *operation.Position {
	if at.Opaque() {
		return at
	}
	return operation.At(at.Offset)
}

// number returns the offset that the generator uses for an appended message's position. If the
// broker's positions are opaque IDs, it numbers them in the order in which they were returned.
func (g *generator) number(at *operation.Position) int64 {
	if !g.profile.Contract().HasOpaquePositions() {
		return at.Offset
	}
	g.returned = append(g.returned, at)
	return int64(len(g.returned) - 1)
}

// name turns the numeric offset in a generated request into a real message ID, for brokers whose
// positions are opaque IDs. It uses the offset as an index into the IDs that appends have returned,
// clamped to that list. It returns false if it needs an ID and the list is still empty.
func (g *generator) name(ask *operation.Ask) bool {
	switch {
	case ask.At == nil || !g.profile.Contract().HasOpaquePositions():
	case len(g.returned) == 0:
		return false
	default:
		ask.At = g.returned[min(max(ask.At.Offset, 0), int64(len(g.returned)-1))]
	}
	return true
}

// firstReturned returns the position of the first acknowledged append, or nil.
func (g *generator) firstReturned() *operation.Position {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.returned) == 0 {
		return nil
	}
	return g.returned[0]
}

// readOpaqueLog reads the log of a broker whose positions are opaque IDs. Each poll begins at the
// last message of the previous poll, because the position after that message cannot be computed.
func (c *client) readOpaqueLog(ctx context.Context, polls int) (read []op.Payload, err error) {
	o := pollRequest(c.profile, op.First, "", nil, readSize)
	if first := c.generator.firstReturned(); first != nil && !c.profile.Has(operation.FeaturePollFirst) {
		o = pollRequest(c.profile, op.AtOffset, "", first, readSize)
	}
	for ; polls > 0 && c.profile.Supports(&o) == nil; polls-- {
		if err := c.do(ctx, &o); err != nil {
			return nil, err
		}
		records := o.Answer.Records
		for _, r := range records {
			read, c.stored = append(read, r.Payload), append(c.stored, r)
		}
		if len(records) == 0 {
			break
		}
		last := records[len(records)-1].At
		if last == nil || o.Ask.At != nil && last.Compare(*o.Ask.At) <= 0 {
			break
		}
		o = pollRequest(c.profile, op.AtOffset, "", last, readSize)
	}
	return read, nil
}
