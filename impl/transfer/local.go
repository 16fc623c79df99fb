package transfer

import "purgelab/impl/engine"

// Move copies the snapshot's next chunk, of about max bytes, from a local export instead of over
// the network. The export must match the manifest. Move returns false when nothing is missing.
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
