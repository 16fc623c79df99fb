package sim

import (
	"math/rand/v2"

	"go.etcd.io/raft/v3/raftpb"

	"purgelab/model/op"
)

// Most kinds of message are sent only in a short stage, so few of them ever meet a replica in another rare state. With
// Options.LateDuplicates, the network keeps the first and the last message of each kind on each link. RepeatMessages delivers
// them again, as from a connection that had stalled.

// maxRepeatDelay limits the time in which the duplicates of one RepeatMessages arrive.
const maxRepeatDelay = 5 * Millisecond

// messageKind tells the messages apart that a replica handles in different ways.
type messageKind struct {
	from, to, shard int
	incarnation     op.Incarnation
	raft            raftpb.MessageType
	join            uint64
	// The others are set if the message has the field of that name.
	reject, base, offer, request, chunk, drop, part bool
}

func kindOf(p *packet) messageKind {
	m := &p.m
	k := messageKind{
		from: m.From, to: m.To, shard: p.shard, incarnation: m.Incarnation,
		raft: m.Raft.GetType(), reject: m.Raft.GetReject(), join: m.Join, base: m.Base != nil,
	}
	if t := m.Transfer; t != nil {
		k.offer, k.request, k.chunk, k.drop, k.part = t.Offer != nil, t.Request != nil, t.Chunk != nil, t.Drop != nil, t.Part != nil
	}
	return k
}

// sentMessages holds the first and the last message of each kind, in the order in which the kinds have appeared.
type sentMessages struct {
	index map[messageKind]int
	kept  [][2]packet
}

func (s *sentMessages) keep(p *packet) {
	kind := kindOf(p)
	if i, ok := s.index[kind]; ok {
		s.kept[i][1] = *p
		return
	}
	if s.index == nil {
		s.index = map[messageKind]int{}
	}
	s.index[kind], s.kept = len(s.kept), append(s.kept, [2]packet{*p, *p})
}

// RepeatMessages delivers again about half of the kinds of message that a machine's replicas have sent or been sent, in a
// random order. It leaves out the links that are cut, and returns the number of messages. It needs Options.LateDuplicates.
func (n *Links) RepeatMessages(id int, r *rand.Rand) (count int) {
	for i := range n.sent.kept {
		p := n.sent.kept[i][r.IntN(2)]
		if (p.m.From == id || p.m.To == id) && n.cut[p.m.From*n.ends+p.m.To] == 0 && r.IntN(2) == 0 {
			n.deliverAfter(r.Int64N(maxRepeatDelay), p)
			count++
		}
	}
	n.Effects.Duplicated += count
	return count
}
