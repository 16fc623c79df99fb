package transfer

import (
	"errors"
	"fmt"

	"purgelab/impl/defect"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/segment"
	"purgelab/model/op"
)

// Reason says why a snapshot transfer was refused. Reports count refusals by reason.
type Reason string

// These are the reasons for refusing a snapshot transfer. The sender refuses with Suspect,
// Recovering or Behind; Suspect means that it may have lost acknowledged writes. The receiver refuses
// with the others. TooLarge is never returned, but stored results of sweeps count by position in Reasons.
const (
	Suspect    Reason = "suspect"
	Recovering Reason = "recovering"
	Behind     Reason = "behind"
	TooLarge   Reason = "too-large"

	OlderIncarnation Reason = "older-incarnation"
	OtherIncarnation Reason = "other-incarnation"
	NotAbove         Reason = "not-above"
	Rewinds          Reason = "rewinds"
	Contradiction    Reason = "contradiction"

	AnotherOffer  Reason = "another-offer"
	WrongChecksum Reason = "wrong-checksum"
	WrongChunk    Reason = "wrong-chunk"
)

// Reasons lists every reason for refusing a snapshot transfer.
var Reasons = []Reason{Suspect, Recovering, Behind, TooLarge, OlderIncarnation, OtherIncarnation, NotAbove, Rewinds, Contradiction, AnotherOffer, WrongChecksum, WrongChunk}

// Again reports whether the reason concerns only one message and not the whole snapshot, so that
// the receiver should request that message again.
func (r Reason) Again() bool { return r == AnotherOffer || r == WrongChecksum || r == WrongChunk }

// Refusal says why a snapshot is not sent or not accepted. Want and Got are the two values
// that disagree, or nil if What is the whole explanation.
type Refusal struct {
	Reason    Reason
	What      string
	Want, Got any
}

func (r *Refusal) Error() string {
	if r.Want == nil && r.Got == nil {
		return fmt.Sprintf("transfer: refused, %s: %s", r.Reason, r.What)
	}
	return fmt.Sprintf("transfer: refused, %s: %s: expected %v, got %v", r.Reason, r.What, r.Want, r.Got)
}

// Refused returns the reason if err is a refusal. Any other error is a disk error.
func Refused(err error) (Reason, bool) {
	if r, ok := errors.AsType[*Refusal](err); ok {
		return r.Reason, true
	}
	return "", false
}

// Standing holds the facts about a replica that decide whether it may offer a snapshot.
type Standing struct {
	Suspect bool // the replica may have lost acknowledged writes
	Serving bool // it has finished its recovery
	// Must is the highest op that is known to be committed and can be applied. Applied must have reached it.
	Applied, Must op.Number
}

// Check returns a refusal if the replica may not offer a snapshot.
func (s Standing) Check() error {
	switch {
	case s.Suspect:
		return &Refusal{Reason: Suspect, What: "cannot send a snapshot: this replica may have lost acknowledged writes"}
	case !s.Serving:
		return &Refusal{Reason: Recovering, What: "cannot send a snapshot: this replica is still recovering"}
	case s.Applied < s.Must:
		return &Refusal{Behind, "last op applied by the sender", s.Must, s.Applied}
	}
	return nil
}

// Own is the receiver's state, with which an offered snapshot is compared.
type Own struct {
	Incarnation op.Incarnation
	Committed   op.Number
	// Facts describes the receiver's state, or the state at op 1 if it has none.
	Facts engine.Facts
	// Agrees is true if replicas that applied the same ops have the same state, so that an offer
	// may not lower the start or end. Otherwise replicas may have purged at different ops, and
	// only the generation must not fall.
	Agrees  bool
	Defects defect.Set
}

// Fresh refuses a snapshot that is not ahead of the receiver's commit index, or that would move the
// receiver's state backwards. It is called before the download and again before the install is
// committed.
func (o *Own) Fresh(m *Manifest) error {
	p, f := &m.Point, &o.Facts
	switch {
	case o.defectAcceptAnyOffer():
		return nil
	case p.Incarnation < o.Incarnation:
		return &Refusal{OlderIncarnation, "incarnation of the snapshot", o.Incarnation, p.Incarnation}
	case p.Incarnation > o.Incarnation:
		return &Refusal{OtherIncarnation, "incarnation of the snapshot", o.Incarnation, p.Incarnation}
	case p.Applied <= o.Committed:
		return &Refusal{NotAbove, "last op of the snapshot", fmt.Sprintf("above the committed op %d", o.Committed), p.Applied}
	case p.Generation < f.Generation && !o.defectAcceptOlderGeneration():
		return &Refusal{Rewinds, fmt.Sprintf("generation of the snapshot of op %d, which must not be below that of the local op %d", p.Applied, f.Applied), f.Generation, p.Generation}
	case p.Generation > f.Generation || !o.Agrees:
		return nil
	case p.Boundary != f.Boundary:
		return &Refusal{Rewinds, fmt.Sprintf("boundary of generation %d", p.Generation), f.Boundary, p.Boundary}
	case p.Start < f.Start:
		return &Refusal{Rewinds, fmt.Sprintf("start offset of the snapshot of op %d", p.Applied), fmt.Sprintf("at least %d", f.Start), p.Start}
	case p.End < f.End:
		return &Refusal{Rewinds, fmt.Sprintf("end offset of the snapshot of op %d", p.Applied), fmt.Sprintf("at least %d", f.End), p.End}
	}
	return nil
}

// CheckOffer refuses a snapshot offer whose manifest is inconsistent or does not match the offer's
// ID. The ID is a hash of the manifest, so it also reveals corruption that leaves the manifest
// consistent.
func (m *Message) CheckOffer() error {
	if err := m.Offer.Check(); err != nil {
		return err
	}
	if id := m.Offer.ID(); id != m.ID {
		return &Refusal{WrongChecksum, "checksum of the manifest", fmt.Sprintf("%016x", id), fmt.Sprintf("%016x", m.ID)}
	}
	return nil
}

// Check refuses a manifest that contradicts itself.
func (m *Manifest) Check() error {
	if m.Term == 0 {
		return &Refusal{Contradiction, fmt.Sprintf("term of op %d", m.Point.Applied), "at least 1", 0}
	}
	var p *engine.PointError
	if err := m.Point.Check(); errors.As(err, &p) {
		return &Refusal{Contradiction, p.What, p.Want, p.Got}
	}
	return nil
}

// check refuses a chunk that belongs to another snapshot offer, or that was altered in transit.
func (c *Chunk) check(offer uint64) error {
	if c.Offer != offer {
		return &Refusal{AnotherOffer, "snapshot ID of the chunk", fmt.Sprintf("%016x", offer), fmt.Sprintf("%016x", c.Offer)}
	}
	if sum := c.checksum(); sum != c.Sum {
		return &Refusal{WrongChecksum, fmt.Sprintf("checksum of the chunk at byte %d of piece %d", c.At, c.Piece), sum, c.Sum}
	}
	return nil
}

// refusedChunk classifies an error from storing a snapshot chunk. If the chunk's contents are invalid, it
// returns a *Refusal, which tells why the receiver rejects the chunk. It returns a disk error unchanged.
func refusedChunk(err error) error {
	if errors.Is(err, segment.ErrAbandoned) {
		return &Refusal{Reason: Contradiction, What: err.Error()}
	}
	if c, ok := errors.AsType[*corrupt.Error](err); ok {
		return &Refusal{WrongChunk, fmt.Sprintf("%s, %s at byte %d", c.What, c.File, c.Offset), c.Want, c.Got}
	}
	return err
}
