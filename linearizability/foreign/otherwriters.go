package foreign

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"purgelab/linearizability/history"
	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// A recording lacks the requests of a client that connects to the broker itself. Such a client's write leaves a stray: a
// record that no reply has acknowledged at its offset, and that the log did not have when the recording first saw it.
// This file finds the strays. origin.go decides whether another writer explains each.

// storedRecord identifies a record in all reads of one partition.
type storedRecord struct {
	offset, producer int64
	timestamp        op.Timestamp
	// name is the payload with which a client would have sent it.
	name op.Payload
}

// storedRecords yields the records of a reply that have an offset.
func storedRecords(o *operation.Op) iter.Seq2[*operation.Record, storedRecord] {
	return func(yield func(*operation.Record, storedRecord) bool) {
		runs, producer := o.Wire().Producers, int64(operation.NoProducer)
		for k := range o.Answer.Records {
			r := &o.Answer.Records[k]
			if r.At == nil {
				continue
			}
			for len(runs) > 0 && runs[0].From <= r.At.Offset {
				producer, runs = runs[0].Session, runs[1:]
			}
			name, _, _ := strings.Cut(string(r.Payload), history.PlaceSeparator)
			s := storedRecord{offset: r.At.Offset, producer: producer, name: op.Payload(name)}
			if r.Timestamp != nil {
				s.timestamp = *r.Timestamp
			}
			if !yield(r, s) {
				return
			}
		}
	}
}

// recordedLog holds the operations of one partition.
type recordedLog struct {
	ops   []*operation.Op
	topic string
	// first is the lowest end that a reply has shown. The records below it may be from before the recording.
	first int64
	// strays holds the first read of each.
	strays map[storedRecord]int64
}

// topicChanges holds the first call of a topic's creation, and the acknowledgements of its deletions.
type topicChanges struct {
	created int64
	deleted []int64
}

// markOutsideRecords sets Outside and Invented in the polls of a recording. If it cannot tell who has written one, it
// gives the broker the benefit of the doubt, and adds an omission that prevents a pass.
func (r *Reader) markOutsideRecords(ops []operation.Op) {
	if r.declared == nil || !r.declared.Recorded {
		return
	}
	logs := map[op.Partition]*recordedLog{}
	for i := range ops {
		p := ops[i].Partition
		if logs[p] == nil {
			logs[p] = &recordedLog{topic: r.source.TopicName(p)}
		}
		logs[p].ops = append(logs[p].ops, &ops[i])
	}
	changes, clients := r.topicChanges(ops), newRecordedClients()
	byLine := func(a, b *recordedLog) int { return cmp.Compare(a.ops[0].Line, b.ops[0].Line) }
	all := slices.SortedFunc(maps.Values(logs), byLine)
	for _, l := range all {
		l.findStrays(changes[l.topic], clients)
	}
	clients.findSends(all)
	for _, l := range all {
		outside, doubt := clients.explain(l)
		l.mark(outside, changes[l.topic].deleted)
		mayHaveGaps := slices.Contains(slices.Concat(r.declared.Allow, l.ops[0].Under().Allowances()), string(broker.Holes))
		if len(outside) == 0 && !mayHaveGaps && l.mayHaveLostUnread() {
			l.markUnread()
			doubt = doubtOfUnread
		}
		o := Omission{Omission: history.Omission{Topic: l.topic, What: "the writer of a record", Why: doubt, Undecided: true}}
		if doubt != "" && !slices.Contains(r.topicEvents.omissions, o) {
			r.topicEvents.omissions = append(r.topicEvents.omissions, o)
		}
	}
}

func (r *Reader) topicChanges(ops []operation.Op) map[string]topicChanges {
	all := map[string]topicChanges{}
	for i := range ops {
		o := &ops[i]
		if !o.ManagesTopic() || !isGranted(o) {
			continue
		}
		name := r.source.TopicName(o.Partition)
		c := all[name]
		if o.DeletesTopic() {
			c.deleted = append(c.deleted, o.Return)
		} else {
			c.created = min(cmp.Or(c.created, operation.Never), o.Call)
		}
		all[name] = c
	}
	return all
}

func isGranted(o *operation.Op) bool { return o.HasAnswer() && o.Answer.Code == op.OK }

// findStrays also tells the clients what the reads show of their own writes.
func (l *recordedLog) findStrays(topic topicChanges, clients *recordedClients) {
	type place struct {
		offset int64
		name   op.Payload
	}
	acknowledged := map[place]int64{} // with the producer
	l.first = operation.Never
	if topic.created != 0 && (topic.deleted == nil || topic.created < slices.Min(topic.deleted)) {
		l.first = 0
	}
	for _, o := range l.ops {
		l.first = min(l.first, endShown(o))
		for k := 0; k < len(o.Ask.Payloads) && isGranted(o) && o.Answer.Position != nil; k++ {
			acknowledged[place{o.Answer.Position.Offset + int64(k), o.Ask.Payloads[k]}] = producerOf(o)
		}
	}
	l.strays = map[storedRecord]int64{}
	for _, o := range l.ops {
		renewed := o.Wire().Renewed
		for r, s := range storedRecords(o) {
			if producer, found := acknowledged[place{s.offset, r.Payload}]; found {
				clients.noteStored(producer, s.producer)
			} else if s.offset >= l.first || renewed {
				l.strays[s] = operation.Never
			}
		}
	}
	for i := 0; i < len(l.ops) && len(l.strays) > 0; i++ {
		for _, s := range storedRecords(l.ops[i]) {
			if read, found := l.strays[s]; found {
				l.strays[s] = min(read, l.ops[i].Return)
			}
		}
	}
}

// endShown returns the end of the log according to a reply, or operation.Never.
func endShown(o *operation.Op) int64 {
	isEnd := o.F == operation.Append || o.F == operation.ListOffsets && o.Ask.Which == op.LatestOffset && !o.Ask.ReadCommitted
	switch {
	case !isGranted(o):
	case isEnd && o.Answer.Position != nil:
		return o.Answer.Position.Offset
	case o.Answer.End != nil:
		return *o.Answer.End
	}
	return operation.Never
}

// mark leaves out a record that is read again after a deletion of its topic, because no writer explains that. It gives
// the records of other writers a payload that no append has.
func (l *recordedLog) mark(outside map[storedRecord]bool, deleted []int64) {
	if len(l.strays) == 0 {
		return
	}
	sent := map[op.Payload]bool{}
	for _, o := range l.ops {
		for _, payload := range o.Ask.Payloads {
			sent[payload] = true
		}
	}
	for _, o := range l.ops {
		var others, invented []int64
		for r, s := range storedRecords(o) {
			read, isStray := l.strays[s]
			survives := slices.ContainsFunc(deleted, func(at int64) bool { return read < at && at < o.Call })
			switch {
			case outside[s] && !survives:
				others = append(others, s.offset)
			case isStray && !outside[s] && !sent[r.Payload]:
				invented = append(invented, s.offset)
			}
			if outside[s] {
				r.Payload = op.Payload(fmt.Sprint(s.name, history.PlaceSeparator, s.offset))
			}
		}
		if others != nil || invented != nil {
			slices.Sort(others)
			slices.Sort(invented)
			w := ownWire(o)
			w.Outside, w.Invented = others, invented
		}
	}
}

// ownWire gives an operation a Wire that it shares with no other.
func ownWire(o *operation.Op) *operation.Wire {
	o.Ask.Wire = new(o.Wire())
	return o.Ask.Wire
}

// applyOrigins copies Outside and Invented from the Wire of each poll to its records.
func applyOrigins(ops []operation.Op) {
	for i := range ops {
		w, records := ops[i].Ask.Wire, ops[i].Answer.Records
		for k := 0; k < len(records) && w != nil && (w.Outside != nil || w.Invented != nil); k++ {
			if r := &records[k]; r.At != nil {
				_, r.Outside = slices.BinarySearch(w.Outside, r.At.Offset)
				_, r.Invented = slices.BinarySearch(w.Invented, r.At.Offset)
			}
		}
	}
}

// mayHaveLostUnread reports whether the log has more offsets than the recorded writes explain, and compaction or a limit
// may have removed their records.
func (l *recordedLog) mayHaveLostUnread() bool {
	if l.first == operation.Never {
		return false
	}
	explained, cut := l.first, l.first
	var start, end int64
	var compacted bool
	for _, o := range l.ops {
		if o.Outcome == operation.Unknown || isGranted(o) {
			explained += int64(len(o.Ask.Payloads))
		}
		if o.F == operation.Purge && isGranted(o) && o.Answer.Position != nil {
			cut = max(cut, o.Answer.Position.Offset)
		}
		if shown := endShown(o); shown != operation.Never {
			end = max(end, shown)
		}
		if o.Wire().Limited {
			start = max(start, startShown(o))
		}
		compacted = compacted || o.Wire().Compaction != nil
	}
	return end > explained && (compacted || start > cut)
}

func (l *recordedLog) markUnread() {
	for _, o := range l.ops {
		ownWire(o).UnreadOutside = true
	}
}

// startShown returns the start of the log according to a read, or 0.
func startShown(o *operation.Op) int64 {
	switch {
	case !isGranted(o):
	case o.F == operation.ListOffsets && o.Ask.Which == op.EarliestOffset && o.Answer.Position != nil:
		return o.Answer.Position.Offset
	case o.F == operation.Poll && o.Answer.Start != nil:
		return *o.Answer.Start
	}
	return 0
}
