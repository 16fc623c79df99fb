package server

import (
	"math"

	"purgelab/impl/replica"
	"purgelab/model/op"
)

// A new incarnation is not enough for two kinds of number that a client may hold from before a restore:
//
//   - The sessions in the backup survive it, but have forgotten their later requests, and would execute a retry
//     again. The metadata plane would even give out the same session numbers again. Clients therefore see every
//     session shifted by a random amount, which each restore changes. An old number then names no session.
//   - A reset-record partition cannot begin another incarnation. Clients see its only one under the number that
//     the restore gave to the other partitions.

// minSessionShift is half the limit of the shift. It keeps the sessions of the first 2,048 incarnations after a
// restore below 2^53, which JavaScript's numbers can hold.
const minSessionShift op.Session = 1 << 51

// numbering translates between the numbers of a partition's replica and those of its clients. The zero value,
// which applies until the first restore, changes nothing.
type numbering struct {
	sessionShift op.Session
	// own and shown trade places, so that the replica refuses the positions that clients got under own.
	own, shown op.Incarnation
}

func (p *partition) numbering() numbering {
	p.mu.Lock()
	defer p.mu.Unlock()
	return numberingOf(p.topic, &p.target)
}

func numberingOf(of *topic, t *target) numbering {
	switch r := t.restored; {
	case r.Incarnation == 0:
		return numbering{}
	case of.design == replica.ResetRecord && t.Incarnation < r.Incarnation:
		return numbering{sessionShift: r.SessionShift - op.NewSession(t.Incarnation, 0), own: t.Incarnation, shown: r.Incarnation}
	default:
		return numbering{sessionShift: r.SessionShift - op.NewSession(r.Incarnation, 0)}
	}
}

// incarnation translates in either direction.
func (n numbering) incarnation(i op.Incarnation) op.Incarnation {
	switch i {
	case n.own:
		return n.shown
	case n.shown:
		return n.own
	}
	return i
}

// fromClient returns req as the replica must see it. byPurger says that its session is one of the metadata plane.
func (n numbering) fromClient(req *op.Request, byPurger bool) *op.Request {
	if n == (numbering{}) {
		return req
	}
	r := *req
	if r.Session != 0 && !byPurger {
		r.Session = (r.Session - n.sessionShift) & math.MaxInt64
	}
	r.Incarnation, r.At.Incarnation = n.incarnation(r.Incarnation), n.incarnation(r.At.Incarnation)
	if r.Expected != nil {
		r.Expected = new(*r.Expected)
		r.Expected.Incarnation = n.incarnation(r.Expected.Incarnation)
	}
	if n.own != 0 && r.Session != 0 {
		r.Original = replica.Fingerprint(req)
	}
	return &r
}

func (n numbering) toClient(r *op.Reply) {
	if r.Session != 0 {
		r.Session = (r.Session + n.sessionShift) & math.MaxInt64
	}
	r.Position.Incarnation = n.incarnation(r.Position.Incarnation)
}

// outdates reports whether a result of fromClient is addressed to an incarnation from before the restore, which
// the replica would take for a later one.
func (n numbering) outdates(req *op.Request) bool {
	return n.own < req.Incarnation && req.Incarnation <= n.shown
}

// refuseIncarnation answers such a request, with the offsets of the local replica.
func (p *partition) refuseIncarnation() replica.Answer {
	s := p.status()
	at := op.Position{Incarnation: p.currentTarget().Incarnation, Generation: s.Generation, Offset: -1}
	return replica.Answer{Reply: op.Reply{Code: op.StaleIncarnation, Position: at, Start: s.Start, End: s.End}}
}
