package transfer

import "purgelab/impl/storage/engine"

// Move fetches the snapshot's next chunk, of about max bytes, from the local disk instead of the
// network. It is used when a new incarnation inherits a snapshot that this machine already has.
// That snapshot must match the download's manifest. Move returns false when no chunk is missing.
func (p *Pull) Move(from engine.Export, max int) (more bool, err error) {
	piece, at, more := p.in.Want()
	if !more {
		return false, nil
	}
	if p.in.Full() {
		return true, engine.ErrPending
	}
	data, err := from.Read(piece, at, max)
	if err != nil {
		return true, err
	}
	c := &Chunk{Offer: p.id, Piece: piece, At: at, Data: data}
	c.Seal()
	_, err = p.Take(c)
	return true, err
}
