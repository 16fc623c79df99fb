package kafkarecord

import (
	"math"
	"slices"
)

// A write with acks=0 has no reply. It completes when a Fetch returns its records, at their offset. The checker could
// find that offset itself, but not in time if many records are equal. The recorder therefore reads such a partition
// in order, and matches its records with the writes. A write that it does not find stays open, or is left out if no
// reply can have had any of its records.

// maxUnacknowledged limits the records of a partition that wait to be read. Beyond it the oldest writes stay open.
const maxUnacknowledged = 1 << 17

// unacknowledged holds the writes of a partition that have not been found.
type unacknowledged struct {
	writes  []*part[write] // by call
	records int
	// contents has an entry for each of their records.
	contents map[content]*awaited
	// next is the offset from which records may be theirs. previous is the same in the last topic that was deleted.
	next, previous int64
	// restamped is set once a reply has had a record whose timestamp the broker has replaced.
	restamped bool
}

type content struct {
	digest    uint64
	timestamp int64
}

// awaited describes the equal records of the writes.
type awaited struct {
	copies int
	// found is set once a write with such a record is found, and unexplained once a reply has one that may be another's.
	found, unexplained bool
}

func (r record) content() content { return content{r.digest, r.timestamp} }

func (r *Recorder) awaitRead(o *part[write]) {
	p := o.partition
	u := &p.unacknowledged
	if len(u.writes) == 0 {
		*u = unacknowledged{contents: map[content]*awaited{}, next: max(p.end, p.earlier)}
	}
	u.writes, u.records, p.soleWriter = append(u.writes, o), u.records+len(o.detail.records), nil
	for _, sent := range o.detail.records {
		if u.contents[sent.content()] == nil {
			u.contents[sent.content()] = &awaited{}
		}
		u.contents[sent.content()].copies++
	}
	for u.records > maxUnacknowledged && len(u.writes) > 1 {
		r.omit(unacknowledgedWrites)
		r.allow(p.topic, holes)
		u.remove(0).leaveOpen()
	}
	r.wakeWatcher()
}

// abandonUnacknowledged ends the wait when no further Fetch can come.
func (r *Recorder) abandonUnacknowledged(p *partition) {
	u := &p.unacknowledged
	for i, o := range u.writes {
		r.omit(unacknowledgedWrites)
		r.allow(p.topic, holes)
		// The first one tells the checker that an unknown record may be one of these, and need not be another client's.
		if i == 0 || u.restamped || slices.ContainsFunc(o.detail.records, func(sent record) bool { return u.contents[sent.content()].unexplained }) {
			o.leaveOpen()
		}
	}
	*u = unacknowledged{}
}

func (u *unacknowledged) remove(i int) *part[write] {
	o := u.writes[i]
	copy(u.writes[1:], u.writes[:i]) // i is nearly always small
	u.writes[0] = nil
	u.writes, u.records = u.writes[1:], u.records-len(o.detail.records)
	for _, sent := range o.detail.records {
		a := u.contents[sent.content()]
		a.copies, a.found = a.copies-1, true
		if a.copies == 0 {
			delete(u.contents, sent.content())
		}
	}
	return o
}

// find completes the writes that are in the reply to a Fetch.
func (u *unacknowledged) find(read *operation, offset int64, reply *fetchReply, now int64) {
	if len(u.writes) == 0 {
		return
	}
	next := &u.next
	if read.call < read.partition.topic.changedAt || u.next < offset && offset <= u.previous { // a broker may lag
		next = &u.previous
	} else {
		u.next = max(u.next, reply.LogStartOffset)
	}
	for records := reply.records; len(records) > 0; {
		first, i, whole := records[0], -1, false
		a, isNext := u.contents[first.content()], offset <= *next && first.offset >= *next
		if isNext && (a != nil || first.appendTime) && first.timestamp > read.partition.acknowledgedUntil {
			i, whole = u.match(records, read.from.rebatches)
		}
		if i >= 0 && !whole && first.offset > *next { // the next reply has the rest
			*next, offset = first.offset, math.MaxInt64
		}
		if !whole {
			if a != nil && !(a.found && first.offset < *next) {
				a.unexplained = true
			}
			u.restamped = u.restamped || first.appendTime && first.offset >= *next
			records = records[1:]
			continue
		}
		o := u.remove(i)
		read.from.rebatches = read.from.rebatches || len(o.detail.records) != int(first.batchSize)
		if first.appendTime != o.detail.records[0].appendTime {
			describeWrite(o, first.appendTime)
		}
		o.wire = o.wire.flag("unreplicated")
		o.complete(now, answered, fields(nil).number("position", first.offset))
		records = records[len(o.detail.records):]
	}
	if offset <= *next {
		*next = max(*next, reply.next)
	}
}

// match returns the index of the write with which some records begin, or -1, and whether they hold all of it. If several
// writes have equal records, the size of the batch decides. Where a broker forms its own, a connection's order does.
func (u *unacknowledged) match(records []record, rebatches bool) (best int, whole bool) {
	best = -1
	var tried []*connection
	for i, o := range u.writes {
		sent := o.detail.records
		n, inOrder := min(len(sent), len(records)), !slices.Contains(tried, o.from)
		switch {
		case !slices.EqualFunc(sent[:n], records[:n], isStoredAs):
		case len(sent) == int(records[0].batchSize) && (inOrder || !rebatches):
			return i, true
		case inOrder:
			if best < 0 || n == len(sent) && (!whole || n > len(u.writes[best].detail.records)) {
				best, whole = i, n == len(sent)
			}
			tried = append(tried, o.from)
		}
	}
	return best, whole
}

func isStoredAs(sent, stored record) bool {
	return sent.digest == stored.digest && (stored.appendTime || sent.timestamp == stored.timestamp)
}
