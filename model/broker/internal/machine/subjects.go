package machine

import (
	"cmp"
	"sort"

	"purgelab/model/broker/internal/offsets"
)

// Subject holds the messages of one subject of a compacted topic.
type Subject struct {
	// Placed have a known position, by which they are sorted. Unplaced are the other appended ones.
	Placed, Unplaced []*Message
	// First is the number of Placed[0], if the placed messages of all subjects are numbered, one subject after another.
	First int64
}

// noSubject stands for a subject that is not indexed.
var noSubject Subject

// CountBelow returns how many of the placed messages lie below a position.
func (s *Subject) CountBelow(position int64) int {
	return sort.Search(len(s.Placed), func(n int) bool { return s.Placed[n].At >= position })
}

// indexSubjects prepares the rules on compaction. They use positions, and so need a log whose offsets never fall.
func (p *History) indexSubjects() {
	if !p.Compacts() || p.ReusesOffsets() {
		return
	}
	p.subjects = map[string]*Subject{}
	var all []*Subject
	for _, m := range p.Messages {
		m.peers = p.subjects[m.Subject]
		if m.peers == nil {
			m.peers = &Subject{}
			p.subjects[m.Subject], all = m.peers, append(all, m.peers)
		}
		if m.At == offsets.Unknown && m.AppendedBy != NoOp {
			m.peers.Unplaced = append(m.peers.Unplaced, m)
		}
	}
	for _, m := range p.ByPosition {
		if m.AppendedBy != NoOp {
			m.sentFrom = p.Ops[m.AppendedBy].Call
		}
		earlier := m.peers.Placed
		for n := len(earlier) - 1; n >= 0 && earlier[n].sentFrom > m.sentFrom; n-- {
			earlier[n].sentFrom = m.sentFrom
		}
		m.peers.Placed = append(earlier, m)
	}
	for n := 1; n < len(all); n++ {
		all[n].First = all[n-1].First + int64(len(all[n-1].Placed))
	}
}

// Peers returns the messages of the subject of m. It is OfSubject without the look-up, which misses the processor's
// caches in a topic with many keys.
func (m *Message) Peers() *Subject { return cmp.Or(m.peers, &noSubject) }

// OfSubject returns the messages of a subject.
func (p *History) OfSubject(subject string) *Subject { return cmp.Or(p.subjects[subject], &noSubject) }

// Successors returns the messages of the subject of m above an offset, and whether others may lie there too.
func (p *History) Successors(m *Message, offset int64) (placed []*Message, incomplete bool) {
	s := m.Peers()
	return s.Placed[s.CountBelow(offset+1):], p.subjects == nil || s.Unplaced != nil
}

// Predecessors returns the messages of the subject of m that have a lower position.
func (m *Message) Predecessors() []*Message { return m.Peers().Placed[:m.Peers().CountBelow(m.At)] }
