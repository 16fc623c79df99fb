package sim

import (
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// conditions is a set of the states that features are made of. Its low bits are the replica's own table of states. The
// others are the rows of viewConditions, which limit no ability, and so are not in that table.
type conditions uint32

const tableBits = 16

// situation is the view of a replica, and the generation that the leader of its partition has reached.
type situation struct {
	replica.View
	leaderGeneration op.Generation
}

var viewConditions = [...]struct {
	name  string
	holds func(*situation) bool
}{
	{"purging", func(s *situation) bool { return s.Purging }},
	{"ahead", func(s *situation) bool { return s.Leader != 0 && s.Facts.Generation > s.leaderGeneration }},
	{"offering", func(s *situation) bool { return s.Offers != 0 }},
	{"receiving", func(s *situation) bool { return s.Staging != "" }},
	{"full", func(s *situation) bool { return s.DiskFull }},
	{"lacking-room", func(s *situation) bool { return s.AwaitsRoom }},
}

const allConditions = conditions(replica.AllStates) | (1<<len(viewConditions)-1)<<tableBits

// conditionsOf returns those of r, which is the replica in slot s of partition h.
func (f *features) conditionsOf(s *slot, h int, r *replica.Replica) conditions {
	c, now := conditions(r.States()), &f.situation
	*now = situation{View: r.View()}
	s.generation = now.Facts.Generation
	if now.Leader != 0 {
		now.leaderGeneration = f.machines[now.Leader].members[h].generation
	}
	for i := range viewConditions {
		if viewConditions[i].holds(now) {
			c |= 1 << (tableBits + i)
		}
	}
	return c
}

func (c conditions) inTable() replica.States { return replica.States(c) }

// names returns the name of each state. The mode comes first.
func (c conditions) names() []string {
	names := c.inTable().Names()
	for i := range viewConditions {
		if c&(1<<(tableBits+i)) != 0 {
			names = append(names, viewConditions[i].name)
		}
	}
	return names
}
