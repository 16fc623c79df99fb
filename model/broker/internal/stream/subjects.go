package stream

import (
	"iter"

	"purgelab/model/broker/internal/machine"
)

// Purges, rollups and limits remove the oldest messages of a subject first, so its stored messages can be found from
// the newest backwards, without a visit to the rest of a compacted stream. Only the deletion of a single message leaves a
// gap. To step over such gaps at once, the messages are numbered by subject and then by position, and a state keeps
// the numbers of the deleted ones:
//
//	subject   a  a  a  a  b  b
//	position  1  3  4  6  2  5
//	number    0  1  2  3  4  5     Subject.First is 0 for a, and 4 for b

// noteDeleted records that a request has deleted a single message.
func (x *streamStep) noteDeleted(m *machine.Message) {
	if subject := m.Peers(); subject.Placed != nil && subject.Unplaced == nil {
		x.deleted = x.deleted.With([]int64{subject.First + int64(subject.CountBelow(m.At))})
	}
}

// storedOf yields the stored messages of a subject below a position, newest first. It leaves out the given number of
// the newest ones. The position of every message of the subject must be known.
func (x *streamStep) storedOf(subject *machine.Subject, below int64, spared int) iter.Seq[machine.Entry] {
	return func(yield func(machine.Entry) bool) {
		first, end := subject.First, subject.First+int64(subject.CountBelow(min(below, x.end)))
		// These two count only the messages that are not deleted.
		oldest, newest := first-x.deleted.CountBelow(first), end-x.deleted.CountBelow(end)-1
		for n := newest - int64(spared); n >= oldest; n-- {
			m := subject.Placed[x.deleted.NthAbsent(n)-first]
			if m.AppendedBy == machine.NoOp {
				continue
			}
			if _, live := x.live.find(m); !live || !yield(machine.Entry{Offset: m.At, Message: m}) {
				return
			}
		}
	}
}
