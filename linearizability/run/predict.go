package run

import (
	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/model"
	"purgelab/model/op"
)

// A phase that requires progress must know what its requests should do, such as how much room a purge makes. It asks the reference
// model, so that a change of the contract needs no change of the phases. The model begins with a replica's offsets and bookmarks,
// which the invariants and the history check.

// semanticsOf returns the contract of a design.
func semanticsOf(d replica.Design) model.Semantics {
	if d == replica.Advance {
		return model.Semantics{Numbering: model.Continue}
	}
	return model.Semantics{}
}

// modelOf returns the applied state of a replica as a state of the model.
func modelOf(member sim.Member) *model.State {
	f := member.View().Facts
	var bookmarks []model.Bookmark
	for _, b := range member.Bookmarks() {
		bookmarks = append(bookmarks, model.Bookmark{Key: b.Key, Offset: b.Position.Offset})
	}
	return model.Restore(op.Position{Incarnation: f.Incarnation, Generation: f.Generation, Offset: f.End}, f.Start, bookmarks)
}

// latestModelOf returns the state of the running replica of partition p that has applied most, or nil if none runs.
func latestModelOf(c *sim.Cluster, p op.Partition) *model.State {
	var latest sim.Member
	for id := 1; id <= c.Options().Replicas; id++ {
		if m := c.Member(id, int(p)); m != nil && (latest == nil || m.View().Facts.Applied > latest.View().Facts.Applied) {
			latest = m
		}
	}
	if latest == nil {
		return nil
	}
	return modelOf(latest)
}

// predict executes a request on the model, without its session and in whichever incarnation s is.
func predict(c *sim.Cluster, s *model.State, r op.Request) (*model.State, op.Reply) {
	r.Session, r.Sequence, r.Incarnation, r.Intent = 0, 0, 0, 0
	return semanticsOf(c.Options().Design).Step(s, &r, model.Choice{})
}

func messagesIn(s *model.State) op.Offset { return s.End() - s.Start() }

// purgeRemoves reports whether the contract has a purge remove any message that a replica holds.
func purgeRemoves(c *sim.Cluster, member sim.Member) bool {
	before := modelOf(member)
	after, _ := predict(c, before, op.Request{Kind: op.Purge})
	return messagesIn(after) < messagesIn(before)
}

// refuses reports whether the contract gives the code of a refusal to a request, in the present state of its partition.
func refuses(c *sim.Cluster, r *op.Request, code op.Code) bool {
	s := latestModelOf(c, r.Partition)
	if s == nil {
		return false
	}
	_, reply := predict(c, s, *r)
	return reply.Code == code
}

// mayKeep reports whether the contract may keep messages that a purge or a deletion names. Some of the requests that got no
// reply may wait in the log before the removal, so it asks the model again after each of them.
func mayKeep(c *sim.Cluster, removal op.Request, unanswered []*op.Request) bool {
	s := latestModelOf(c, removal.Partition)
	if s == nil {
		return false
	}
	keeps := func() bool {
		r, spared := removal, op.Offset(0)
		if r.Kind == op.DeleteRecords {
			r.Bare, r.At.Offset = true, min(r.At.Offset, s.End())
			spared = s.End() - r.At.Offset
		}
		after, _ := predict(c, s, r)
		return messagesIn(after) > spared
	}
	for _, r := range unanswered {
		if keeps() {
			return true
		}
		if r.Partition == removal.Partition && r.Kind != op.Purge && r.Kind != op.DeleteRecords {
			s, _ = predict(c, s, *r)
		}
	}
	return keeps()
}
