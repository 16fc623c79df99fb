package sim

import (
	"math/rand/v2"
	"slices"

	"purgelab/impl/transfer"
)

// This file injects faults into snapshot transfers: flipped bits in their payloads, and
// duplicates that arrive during a later transfer or after the receiver restarts. Message
// headers and Raft messages are never corrupted. They have no checksum of their own, so a
// real transport must add one.

// Spoil holds the probabilities of faults in snapshot transfer messages, which come on top of the
// Network faults.
type Spoil struct {
	// Chunk is the probability that a bit flips in a chunk of a snapshot.
	Chunk float64 `json:"chunk"`
	// Manifest is the probability that a bit flips in the manifest of a snapshot.
	Manifest float64 `json:"manifest"`
	// Late is the probability that a duplicate of a message arrives during a later transfer, or after its receiver has restarted.
	Late float64 `json:"late"`
}

type transferFaults struct {
	Spoil
	rand *rand.Rand
	late []latePacket // at most one per kind of message and pair of replicas
}

// A latePacket is a duplicate of a snapshot transfer message that the simulator saves and delivers
// later, to test the handling of stale messages. It is delivered at these times:
//   - a chunk request or snapshot offer: twice after each restart of its receiver;
//   - an offer: also just before the offer of another snapshot;
//   - a chunk: just before a chunk of another snapshot.
type latePacket struct {
	packet
	offer uint64 // the ID of its offer; 0 for a request
}

// SpoilTransfers sets the probabilities that snapshot transfer messages are corrupted, or
// duplicated and delivered late. Duplicates that were made before the call are still delivered.
func (n *Links) SpoilTransfers(s Spoil) { n.transfers.Spoil = s }

// injectTransferFaults returns the packet to send in place of p, which it does not modify.
func (n *Links) injectTransferFaults(p packet) packet {
	s := &n.transfers
	if s.Spoil == (Spoil{}) && len(s.late) == 0 {
		return p
	}
	n.deliverStaleFirst(p)
	if s.Late > 0 && s.rand.Float64() < s.Late {
		s.keep(p)
	}
	t := *p.m.Transfer
	switch {
	case t.Chunk != nil && len(t.Chunk.Data) > 0 && s.Chunk > 0 && s.rand.Float64() < s.Chunk:
		x := *t.Chunk
		x.Data = slices.Clone(x.Data)
		x.Data[s.rand.IntN(len(x.Data))] ^= 1 << s.rand.IntN(8)
		if s.rand.IntN(2) == 0 { // the bit flipped before the checksum was computed
			x.Seal()
		}
		t.Chunk = &x
		n.Effects.Moves.FlippedChunks++
	case t.Offer != nil && s.Manifest > 0 && s.rand.Float64() < s.Manifest:
		if t.Offer = flipped(t.Offer, s.rand); t.Offer == nil {
			return p
		}
		n.Effects.Moves.FlippedManifests++
	default:
		return p
	}
	p.m.Transfer = &t
	return p
}

// flips is the maximum number of random bit flips to try when corrupting a snapshot manifest. The
// simulator looks for a flip that changes the manifest's content without causing a decoding error.
const flips = 200

// flipped returns a corrupted copy of snapshot manifest m, with one bit of its encoding flipped. It
// returns nil if it finds no such change that still decodes.
func flipped(m *transfer.Manifest, r *rand.Rand) *transfer.Manifest {
	b := m.Encode()
	for range flips {
		at, bit := r.IntN(len(b)), byte(1)<<r.IntN(8)
		b[at] ^= bit
		x, err := transfer.DecodeManifest("message", b)
		b[at] ^= bit
		if err == nil && x.ID() != m.ID() {
			return x
		}
	}
	return nil
}

// lateOf makes a duplicate of a snapshot transfer message, which the simulator can save and deliver
// later as a stale message. It returns false unless p is a snapshot offer, chunk or chunk request.
func lateOf(p packet) (l latePacket, ok bool) {
	l.packet = p
	switch t := p.m.Transfer; {
	case t.Offer != nil:
		l.offer = t.ID
	case t.Chunk != nil:
		l.offer = t.Chunk.Offer
	case t.Request == nil:
		return l, false
	}
	return l, true
}

// like reports whether two messages have the same kind, sender and receiver.
func (l *latePacket) like(x *latePacket) bool {
	a, b := l.m.Transfer, x.m.Transfer
	return l.m.From == x.m.From && l.m.To == x.m.To && l.shard == x.shard &&
		(a.Offer != nil) == (b.Offer != nil) && (a.Chunk != nil) == (b.Chunk != nil)
}

func (s *transferFaults) keep(p packet) {
	l, ok := lateOf(p)
	if !ok {
		return
	}
	if i := slices.IndexFunc(s.late, func(x latePacket) bool { return x.like(&l) }); i >= 0 {
		s.late[i] = l
		return
	}
	s.late = append(s.late, l)
}

// deliverStaleFirst injects a stale message just before p, a snapshot offer or chunk. The stale
// message is a saved duplicate of the same type from a different snapshot, if there is one.
func (n *Links) deliverStaleFirst(p packet) {
	s := &n.transfers
	l, ok := lateOf(p)
	if !ok || p.m.Transfer.Request != nil {
		return
	}
	for i := range s.late {
		if x := s.late[i]; x.like(&l) && x.offer != l.offer {
			s.late = slices.Delete(s.late, i, i+1)
			n.deliverLate(x.packet, 0)
			return
		}
	}
}

// deliverLateAfterBoot injects stale snapshot transfer messages into a replica that has just booted. They
// are duplicates, saved earlier, of chunk requests and of messages that announce a snapshot.
func (n *Links) deliverLateAfterBoot(id, h int) {
	for i := range n.transfers.late {
		if x := &n.transfers.late[i]; x.m.To == id && x.shard == h && x.m.Transfer.Chunk == nil {
			n.deliverLate(x.packet, n.transfers.rand.Int64N(n.o.Disk.Work)) // right after the boot
			n.deliverLate(x.packet, n.transfers.rand.Int64N(n.network.SlowDelay))
		}
	}
}

// deliverLate injects a stale snapshot transfer message: it delivers p, a duplicate of an earlier
// message, after d microseconds.
func (n *Links) deliverLate(p packet, d int64) {
	n.Effects.Moves.Late++
	n.deliverAfter(d+1, p)
}
