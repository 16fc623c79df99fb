package meta

import (
	"iter"
	"slices"

	"purgelab/model/op"
)

// A cluster that is restored from a backup has forgotten the offsets, generations and incarnations that it gave
// out afterwards, and must not give them out again. The command Restore therefore seals every partition, and names
// an incarnation above all forgotten ones. The partitions continue in that incarnation, and new topics begin above it.
//
// For example, a backup has a partition in incarnation 1, and clients have since seen incarnations 2 and 3. The
// restored partition goes from 1 to 900. It refuses the positions of 2 and 3, and those of 1 that the backup lacks.

// Restoration describes the restore of a backup.
type Restoration struct {
	// Incarnation is above every incarnation that the backup has not seen. The plane raises it above its own.
	Incarnation op.Incarnation `cbor:"1,keyasint,omitempty"`
	// SessionShift is what the server adds to the numbers of sessions from now on. The plane merely stores it.
	SessionShift op.Session `cbor:"2,keyasint,omitempty"`
	// Unsealable is the TopicSpec.Design of the topics that cannot begin another incarnation.
	Unsealable uint8 `cbor:"3,keyasint,omitempty"`
}

// Gap is a range of incarnations that a partition never had: those strictly between After and Before.
type Gap struct {
	_             struct{} `cbor:",toarray"`
	After, Before op.Incarnation
}

// Restored returns the latest restoration, which is zero if there was none.
func (s *State) Restored() Restoration { return s.restored }

func (s *State) markRestored(r Restoration) {
	r.Incarnation = max(r.Incarnation, s.restored.Incarnation)
	for _, before := range s.deleted { //purgelab:unordered only a maximum is taken
		r.Incarnation = max(r.Incarnation, before.incarnation+1)
	}
	for _, t := range s.topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			r.Incarnation = max(r.Incarnation, p.Incarnation+1)
			if !p.Deleted && t.Spec.Design != r.Unsealable {
				s.seal(p)
			}
		}
	}
	s.restored = r
}

// advance moves p to its next incarnation, or to least if that is higher.
func (p *Partition) advance(least op.Incarnation) {
	if least > p.Incarnation+1 {
		p.Skipped = append(slices.Clip(p.Skipped), Gap{After: p.Incarnation, Before: least})
	}
	p.Incarnation = max(p.Incarnation+1, least)
}

// Earlier yields the incarnations that p had before the current one, latest first.
func (p *Partition) Earlier() iter.Seq[op.Incarnation] {
	return func(yield func(op.Incarnation) bool) {
		for i := p.Incarnation; i > p.First; {
			if at := slices.IndexFunc(p.Skipped, func(g Gap) bool { return g.Before == i }); at >= 0 {
				i = p.Skipped[at].After
			} else {
				i--
			}
			if !yield(i) {
				return
			}
		}
	}
}

// Preceding returns how many incarnations p had before i, which must be one of its own.
func (p *Partition) Preceding(i op.Incarnation) int {
	n := int(i - p.First)
	for _, g := range p.Skipped {
		if g.Before <= i {
			n -= int(g.Before - g.After - 1)
		}
	}
	return n
}
