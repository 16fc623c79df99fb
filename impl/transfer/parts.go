package transfer

import "purgelab/impl/storage/engine"

// A manifest grows with the segments, bookmarks, sessions, incarnations and removed members of a partition. A small
// one is sent as one message. The receiver fetches a larger one in parts, so no message limits its size:
//
//	sender                           receiver
//	  ◄── Request{} ──────────────
//	  ─── Part{Offer, At: 0} ─────►
//	  ◄── Request{Manifest, At} ──   for each further part; from byte 0 if the sender has another offer by now
//	  ─── Part{Offer, At, Last} ──►  decodes the manifest, and continues as if it had arrived whole

const (
	// DefaultManifestBytes is the estimated size up to which a manifest is sent whole. Releases before 0.9.0
	// accept no larger one, and ignore parts.
	DefaultManifestBytes = 8 << 20

	// The estimate counts these bytes for each piece and each bookmark.
	pieceBytes    = 33
	bookmarkBytes = 64

	// partsPerWhole is how much smaller a part is than the largest whole manifest.
	partsPerWhole = 8
)

// Part holds the bytes from At on of the encoded manifest whose ID is Offer. That ID also serves as the checksum.
type Part struct {
	Offer uint64
	At    int64
	Data  []byte
	Last  bool // Data ends the manifest
}

// estimate returns an upper bound of the encoded size of the parts of p that grow.
func estimate(p *engine.Point) int {
	return pieceBytes*len(p.Pieces) + bookmarkBytes*(len(p.Bookmarks)+len(p.Previous.Bookmarks)) + len(p.Extra)
}

// Describe answers a receiver's request for a manifest, with all of it or with one part. The sender must hold an
// offer to that receiver.
func (s *Sender) Describe(to uint64, q *Request) *Message {
	x := s.find(to)
	if x.encoded == nil {
		return &Message{Offer: x.m, ID: x.id}
	}
	p := &Part{Offer: x.id}
	if q.Manifest == x.id && 0 < q.At && q.At < int64(len(x.encoded)) {
		p.At = q.At
	}
	// A receiver that keeps refusing this snapshot must not keep it on offer, so only a new part counts as activity.
	if p.At > x.described {
		x.described, x.idle = p.At, 0
	}
	rest := x.encoded[p.At:]
	size := min(len(rest), max(1, s.o.ManifestBytes/partsPerWhole))
	p.Data, p.Last = rest[:size], size == len(rest)
	return &Message{Part: p}
}

// patience returns the multiple of SenderOptions.IdleTicks for which x lasts. Preparing a large manifest may take so long that
// the receiver gives up before the first part. The offer then waits for its next attempt, which would otherwise fail in the same way.
func (x *offer) patience() int {
	if x.encoded != nil && x.described == 0 {
		return 3
	}
	return 1
}

// Assembly collects the parts of a manifest. The zero value has none.
type Assembly struct {
	id   uint64
	data []byte
}

// Ask returns the request for a manifest, or for its next part.
func (a *Assembly) Ask() *Request { return &Request{Manifest: a.id, At: int64(len(a.data))} }

// Take stores a part, and ignores one that is out of order. After the last part, it returns the offer as if that had
// arrived whole, and becomes empty. If the parts do not decode, it returns a *Refusal instead.
func (a *Assembly) Take(p *Part) (offer *Message, stored bool, err error) {
	if p.At == 0 && p.Offer != a.id {
		*a = Assembly{id: p.Offer}
	}
	if p.Offer != a.id || p.At != int64(len(a.data)) || len(p.Data) == 0 {
		return nil, false, nil
	}
	a.data = append(a.data, p.Data...)
	if !p.Last {
		return nil, true, nil
	}
	m, err := DecodeManifest("its parts", a.data)
	*a = Assembly{}
	if err != nil {
		return nil, false, &Refusal{Reason: WrongChecksum, What: err.Error()}
	}
	return &Message{Offer: m, ID: p.Offer}, true, nil
}
