package transfer

import (
	"errors"
	"fmt"
	"slices"

	"purgelab/impl/defect"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/segment"
	"purgelab/model/op"
)

// Defaults of SenderOptions.
const (
	DefaultChunkBytes = 64 << 10
	DefaultWindow     = 8
)

// SenderOptions limit the size and rate of the chunks that are sent.
type SenderOptions struct {
	// ChunkBytes is the target size of a chunk; a single batch may exceed it. 0 means
	// DefaultChunkBytes.
	ChunkBytes int
	// ManifestBytes is the size above which a manifest is sent in parts. 0 means DefaultManifestBytes.
	ManifestBytes int
	// Budget limits the bytes sent per tick to all receivers, to leave room for Raft's traffic.
	// The last chunk may exceed it. 0 means no limit.
	Budget int
	// IdleTicks is how long an offer lasts without a request from its receiver. 0 means until it
	// is dropped.
	IdleTicks int
	Defects   defect.Set
}

// Sender holds the snapshots that a replica has offered, at most one per receiver.
type Sender struct {
	o      SenderOptions
	offers []*offer
	left   int // bytes left in this tick's budget
}

// offer is the sender's state for one snapshot transfer to one receiver. It keeps the snapshot's
// data available for reading, and holds the position of the next chunk to send.
type offer struct {
	to      uint64
	id      uint64
	m       *Manifest
	held    engine.Export
	piece   int // the next chunk begins in this piece, at byte at
	at      int64
	chunks  int // chunks requested but not yet sent
	idle    int
	waiting bool // a read from the engine's store is pending, until Wake

	// Only for a manifest that is sent in parts.
	encoded   []byte
	described int64 // the highest byte at which a part has begun
}

func (x *offer) ready() bool { return x.chunks > 0 && !x.waiting }

// NewSender returns a Sender that has not offered any snapshot yet.
func NewSender(o SenderOptions) *Sender {
	if o.ChunkBytes == 0 {
		o.ChunkBytes = DefaultChunkBytes
	}
	if o.ManifestBytes == 0 {
		o.ManifestBytes = DefaultManifestBytes
	}
	return &Sender{o: o, left: o.Budget}
}

// Offer prepares the last durable checkpoint of storage engine e as a snapshot for the receiver with
// the given ID, and returns the manifest to send. It replaces any earlier offer to that receiver. The
// callback term returns an op's Raft term. The caller must first check, with Standing.Check, that this
// replica may send snapshots. Offer returns engine.ErrNoPoint if there is no checkpoint.
func (s *Sender) Offer(to uint64, e engine.Engine, term func(op.Number) (uint64, error)) (*Manifest, error) {
	held, err := e.Export()
	if err != nil {
		return nil, fmt.Errorf("transfer: offer: %w", err)
	}
	m := &Manifest{Point: *held.Point()}
	s.defectOmitSessions(m)
	m.Term, err = term(m.Point.Applied)
	if err == nil {
		err = m.Check()
	}
	if err != nil {
		held.Release()
		return nil, fmt.Errorf("transfer: offer: %w", err)
	}
	s.Drop(to)
	s.add(to, m, held)
	return m, nil
}

// add records an offer. It encodes the manifest only once, because a leader sends no heartbeats meanwhile.
func (s *Sender) add(to uint64, m *Manifest, held engine.Export) {
	encoded := m.Encode()
	x := &offer{to: to, id: idOf(encoded), m: m, held: held}
	if estimate(&m.Point) > s.o.ManifestBytes {
		x.encoded = encoded
	}
	s.offers = append(s.offers, x)
}

// Offers reports whether id identifies the snapshot that is on offer to the given receiver.
func (s *Sender) Offers(to, id uint64) bool {
	x := s.find(to)
	return x != nil && x.id == id
}

// Holds reports whether a snapshot is on offer to the given receiver.
func (s *Sender) Holds(to uint64) bool { return s.find(to) != nil }

// Manifest returns the manifest of the snapshot offered to a receiver, or nil if there is none.
func (s *Sender) Manifest(to uint64) *Manifest {
	if x := s.find(to); x != nil {
		return x.m
	}
	return nil
}

// Lowest returns the last applied op of the oldest snapshot on offer, or false if there is none.
// The journal must keep the later ops, so that the receiver can catch up after the install.
func (s *Sender) Lowest() (n op.Number, any bool) {
	for i, x := range s.offers {
		if i == 0 || x.m.Point.Applied < n {
			n, any = x.m.Point.Applied, true
		}
	}
	return n, any
}

func (s *Sender) find(to uint64) *offer {
	for _, x := range s.offers {
		if x.to == to {
			return x
		}
	}
	return nil
}

// Request records a receiver's request for chunks. If its offer no longer exists, Request returns
// a message that says so, which the caller sends.
func (s *Sender) Request(from uint64, q *Request) *Message {
	x := s.find(from)
	if x == nil || x.id != q.Offer {
		return &Message{Drop: &Drop{q.Offer}}
	}
	if pieces := x.m.Point.Pieces; q.Piece < 0 || q.Piece >= len(pieces) || q.At < 0 || q.At >= pieces[q.Piece].Size || q.Chunks < 1 {
		return nil // a correct receiver never sends such a request
	}
	x.piece, x.at, x.chunks, x.idle = q.Piece, q.At, q.Chunks, 0
	return nil
}

// Work tells whether Next has a chunk to send.
func (s *Sender) Work() bool {
	return (s.o.Budget == 0 || s.left > 0) && slices.ContainsFunc(s.offers, (*offer).ready)
}

// Wake resumes the snapshot transfers that were waiting for a read from the message store. The next
// call of Sender.Next tries those reads again.
func (s *Sender) Wake() {
	for _, x := range s.offers {
		x.waiting = false
	}
}

// Next returns the next snapshot transfer message to send, within this tick's byte budget. That is
// a chunk, or a notice that the snapshot's data has been purged. If a read fails, Next cancels that
// transfer and returns the disk error or corruption. The receiver finds out at its next request.
func (s *Sender) Next() (to uint64, m *Message, err error) {
	for i, x := range s.offers {
		if !x.ready() || !s.Work() {
			continue
		}
		data, err := x.held.Read(x.piece, x.at, s.o.ChunkBytes)
		if x.waiting = errors.Is(err, engine.ErrPending); x.waiting {
			continue
		}
		if errors.Is(err, engine.ErrGone) {
			s.Drop(x.to)
			return x.to, &Message{Drop: &Drop{x.id}}, nil
		}
		if errors.Is(err, engine.ErrNoBatch) {
			x.chunks = 1 // the answer is one empty chunk
		} else if err != nil {
			s.Drop(x.to)
			return 0, nil, fmt.Errorf("transfer: chunk at byte %d of piece %d: %w", x.at, x.piece, err)
		}
		c := &Chunk{Offer: x.id, Piece: x.piece, At: x.at, Data: data}
		c.Seal()
		x.chunks--
		x.at += int64(len(data))
		if x.at == x.m.Point.Pieces[x.piece].Size {
			if x.piece, x.at = x.piece+1, segment.FirstByte; x.piece == len(x.m.Point.Pieces) {
				x.chunks = 0
			}
		}
		s.left -= len(data)
		// Move this offer to the end, so that receivers take turns.
		s.offers = append(slices.Delete(s.offers, i, i+1), x)
		return x.to, &Message{Chunk: c}, nil
	}
	return 0, nil, nil
}

// Tick renews the budget of bytes to send, and cancels the snapshot transfers that have been idle
// for too long. It returns the IDs of the replicas whose transfers it cancelled.
func (s *Sender) Tick() (dropped []uint64) {
	s.left = s.o.Budget
	for _, x := range slices.Clone(s.offers) {
		x.idle++
		if s.o.IdleTicks > 0 && x.idle > x.patience()*s.o.IdleTicks {
			dropped = append(dropped, x.to)
			s.Drop(x.to)
		}
	}
	return dropped
}

// Drop ends the snapshot offer to a receiver, if there is one. Call it when the receiver has
// installed the snapshot or no longer wants it.
func (s *Sender) Drop(to uint64) {
	s.offers = slices.DeleteFunc(s.offers, func(x *offer) bool {
		if x.to == to {
			x.held.Release()
		}
		return x.to == to
	})
}

// Close cancels all outgoing snapshot transfers.
func (s *Sender) Close() {
	for _, x := range slices.Clone(s.offers) {
		s.Drop(x.to)
	}
}
