package probe

import (
	"errors"
	"maps"
	"slices"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// livingStream adds limits, an ack wait, and the lifecycle of consumers and of the topic to a mockStream.
type livingStream struct {
	mockStream
	ages
	deleted map[string]bool
	pending map[pendingAck]time.Time
}

type pendingAck struct {
	key     string
	payload op.Payload
}

// ages holds when each message was appended.
type ages map[op.Payload]time.Time

func (a ages) expired(m *mock, e entry) bool {
	return m.MaxAge > 0 && (time.Since(a[e.payload]) > m.MaxAge || m.is("expires-early") && time.Since(a[e.payload]) > m.MaxAge/20)
}

// compacted returns the entries without those that exceed the limit of their subject.
func compacted(m *mock, entries []entry) []entry {
	keep := int(m.Limits.PerSubject)
	if keep == 0 {
		return entries
	}
	return slices.DeleteFunc(slices.Clone(entries), func(e entry) bool {
		if m.is("compacts-across-subjects") {
			e.subject = ""
		}
		return len(selectEntries(entries, e.at+1, e.at+1<<20, e.subject)) >= keep
	})
}

func (s *livingStream) do(connection int, o *operation.Op) (operation.Answer, error) {
	if s.ages == nil {
		s.ages, s.deleted, s.pending = ages{}, map[string]bool{}, map[pendingAck]time.Time{}
	}
	s.init()
	for len(s.live) > 0 && s.expired(&s.mock, s.live[0]) {
		s.live = s.live[1:]
	}
	switch key := o.Ask.Key; {
	case o.F == operation.RecreateTopic:
		s.recreate()
		return operation.Answer{}, nil
	case s.deleted[key] && o.F != operation.CreateConsumer && !s.is("serves-deleted-consumers"):
		return operation.Answer{}, adapter.NoEffect(errors.New("no such consumer"))
	case o.Repositions():
		s.reposition(o)
		return operation.Answer{}, nil
	case o.F == operation.Settle || o.F == operation.Return:
		if !s.release(o) {
			return operation.Answer{}, nil
		}
	case o.F == operation.Poll && key != "":
		s.redeliver(key)
	}
	answer, err := s.mockStream.do(connection, o)
	for i, r := range answer.Records {
		if s.Has(operation.FeaturePollTimestamp) {
			answer.Records[i].Timestamp = mockTime(r.At.Offset)
		}
		s.pending[pendingAck{o.Ask.Key, r.Payload}] = time.Now()
	}
	if o.F == operation.Append {
		s.ages[o.Ask.Payloads[0]] = time.Now()
		s.enforceLimits()
	}
	return answer, err
}

func (s *livingStream) enforceLimits() {
	if s.is("ignores-its-limit") {
		return
	}
	s.live = compacted(&s.mock, s.live)
	if keep := int(s.Limits.Messages); keep > 0 {
		if s.is("keeps-one-less") {
			keep--
		}
		s.live = s.live[max(len(s.live)-keep, 0):]
	}
}

// release ends a delivery, and reports whether the consumer had it. As in NATS, an ack also cancels a
// redelivery that is waiting.
func (s *livingStream) release(o *operation.Op) bool {
	d := pendingAck{o.Ask.Key, o.Ask.Payloads[0]}
	_, had := s.pending[d]
	delete(s.pending, d)
	if o.F == operation.Settle && !s.is("acks-leave-redeliveries") {
		s.returned[d.key] = slices.DeleteFunc(s.returned[d.key], func(e entry) bool { return e.payload == d.payload })
	}
	return had
}

// redeliver queues a consumer's unacknowledged messages for redelivery once their ack timeout has
// passed.
func (s *livingStream) redeliver(key string) {
	for _, e := range s.live {
		d := pendingAck{key, e.payload}
		since, ok := s.pending[d]
		if ok && s.AckWait > 0 && !s.is("never-redelivers") && (time.Since(since) > s.AckWait || s.is("redelivers-at-once")) {
			delete(s.pending, d)
			s.returned[key] = append(s.returned[key], e)
		}
	}
}

func (s *livingStream) reposition(o *operation.Op) {
	key, existed := o.Ask.Key, !s.deleted[o.Ask.Key]
	s.deleted[key] = o.F == operation.DeleteConsumer
	switch {
	case o.F == operation.DeleteConsumer, o.F == operation.CreateConsumer && (existed || s.is("remembers-deleted-consumers")),
		o.F == operation.SeekConsumer && s.is("ignores-seeks"):
		return
	case o.Ask.At != nil:
		s.cursors[key] = o.Ask.At.Offset
	case o.Ask.Which == op.LatestOffset:
		s.cursors[key] = s.end()
	default:
		s.cursors[key] = 0
	}
	delete(s.returned, key)
	maps.DeleteFunc(s.pending, func(d pendingAck, _ time.Time) bool { return d.key == key })
}

func (s *livingStream) recreate() {
	old := s.mockStream
	*s = livingStream{mockStream: mockStream{mock: old.mock}}
	switch {
	case s.is("recreation-keeps-consumers"):
		s.cursors, s.returned = old.cursors, map[string][]entry{}
	case s.is("recreation-keeps-numbering"):
		s.all = old.all
	}
}

// livingLog adds retention, compaction, producer time and re-creation to a mockLog.
type livingLog struct {
	mockLog
	ages
	stamps map[int64]op.Timestamp
}

func (l *livingLog) do(connection int, o *operation.Op) (operation.Answer, error) {
	if l.ages == nil {
		l.ages, l.stamps = ages{}, map[int64]op.Timestamp{}
	}
	l.clean()
	switch {
	case o.F == operation.RecreateTopic:
		l.recreate()
		return operation.Answer{}, nil
	case o.F == operation.DeleteRecords && l.RefusesPurges:
		if l.is("deletes-despite-refusing") {
			l.start = l.end
		}
		return operation.Answer{}, adapter.NoEffect(errors.New("policy violation"))
	case o.F == operation.ListOffsets && o.Ask.Which == op.OffsetForTimestamp:
		return l.lookUp(*o.Ask.Timestamp), nil
	}
	answer, err := l.mockLog.do(connection, o)
	if o.F != operation.Append || answer.Position == nil || l.Limits.Bytes+l.Limits.PerSubject == 0 && l.MaxAge == 0 && o.Ask.Timestamp == nil {
		return answer, err
	}
	for k, payload := range o.Ask.Payloads {
		l.ages[payload], l.entries[len(l.entries)-len(o.Ask.Payloads)+k].subject = time.Now(), o.Ask.Subject
	}
	if answer.Timestamp = o.Ask.Timestamp; answer.Timestamp != nil {
		l.stamps[answer.Position.Offset] = *answer.Timestamp
	}
	return answer, err
}

// clean applies compaction and the retention limits to the mock log.
func (l *livingLog) clean() {
	l.entries = compacted(&l.mock, l.entries)
	live, bytes := selectEntries(l.entries, l.start, l.end, ""), 0
	for _, e := range live {
		bytes += len(e.payload)
	}
	for _, e := range live {
		if !l.is("keeps-one-less") {
			bytes -= len(e.payload)
		}
		if !l.expired(&l.mock, e) && (l.Limits.Bytes == 0 || bytes < int(l.Limits.Bytes)) {
			break
		}
		if l.start = e.at + 1; l.is("keeps-one-less") {
			bytes -= len(e.payload)
		}
	}
}

func (l *livingLog) lookUp(t op.Timestamp) operation.Answer {
	live := selectEntries(l.entries, l.start, l.end, "")
	i := slices.IndexFunc(live, func(e entry) bool { return l.stamps[e.at] >= t })
	if l.is("assumes-ordered-timestamps") {
		for i = len(live); i > 0 && l.stamps[live[i-1].at] >= t; i-- {
		}
	}
	if i < 0 || i == len(live) {
		return operation.Answer{Found: new(false)}
	}
	return at(live[i].at)
}

func (l *livingLog) recreate() {
	old := l.mockLog
	*l = livingLog{mockLog: mockLog{mock: old.mock}}
	switch {
	case l.is("recreation-keeps-messages"):
		l.logState = old.logState
	case l.is("recreation-keeps-bookmarks"):
		l.bookmarks = old.bookmarks
	}
}
