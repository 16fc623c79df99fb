package foreign

import (
	"cmp"
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// A recording lacks the requests of a client that connects to the broker itself. Such a client's write leaves evidence: a
// record that no recorded request has sent, at an offset that the log had not reached when the recording first saw it.

// writers holds what a recording shows of those who write to one partition.
type writers struct {
	// first is the lowest end that a reply has shown. The records below it may be from before the recording.
	first int64
	// unanswered holds the payloads of the appends of unknown outcome that no poll has returned.
	unanswered map[op.Payload]bool
	// outside holds the first read of each record that no recorded request had sent.
	outside map[storedRecord]int64
}

// storedRecord identifies a record without its payload, which may say whether the recorder took it for an earlier one.
type storedRecord struct {
	offset    int64
	timestamp op.Timestamp
}

func storedAs(r *operation.Record) storedRecord {
	s := storedRecord{offset: r.At.Offset}
	if r.Timestamp != nil {
		s.timestamp = *r.Timestamp
	}
	return s
}

// topicChanges holds the first call of a topic's creation, and the acknowledgements of its deletions.
type topicChanges struct {
	created int64
	deleted []int64
}

// markOutsideRecords sets operation.Record.Outside in a recording.
func (r *Reader) markOutsideRecords(ops []operation.Op) {
	if r.declared == nil || !r.declared.Recorded {
		return
	}
	sent, changes := firstSends(ops), r.topicChanges(ops)
	byPartition := map[op.Partition][]*operation.Op{}
	for i := range ops {
		byPartition[ops[i].Partition] = append(byPartition[ops[i].Partition], &ops[i])
	}
	for p, log := range byPartition {
		topic := changes[r.source.TopicName(p)]
		w := findWriters(log, sent, topic)
		// The broker may have changed the records of the unanswered appends. Only further ones show another writer.
		if len(w.outside) > len(w.unanswered) {
			w.mark(log, topic.deleted)
		}
	}
}

// firstSends returns the first call that has sent each payload, to any partition.
func firstSends(ops []operation.Op) map[op.Payload]int64 {
	sent := map[op.Payload]int64{}
	for i := range ops {
		for _, payload := range ops[i].Ask.Payloads {
			sent[payload] = min(cmp.Or(sent[payload], operation.Never), ops[i].Call)
		}
	}
	return sent
}

func (r *Reader) topicChanges(ops []operation.Op) map[string]topicChanges {
	all := map[string]topicChanges{}
	for i := range ops {
		o := &ops[i]
		if !o.ManagesTopic() || !o.HasAnswer() || o.Answer.Code != op.OK {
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

func findWriters(log []*operation.Op, sent map[op.Payload]int64, topic topicChanges) *writers {
	w := &writers{first: operation.Never, unanswered: map[op.Payload]bool{}, outside: map[storedRecord]int64{}}
	if topic.created != 0 && (topic.deleted == nil || topic.created < slices.Min(topic.deleted)) {
		w.first = 0
	}
	for _, o := range log {
		w.first = min(w.first, endShown(o))
		for k := 0; k < len(o.Ask.Payloads) && o.Outcome == operation.Unknown; k++ {
			w.unanswered[o.Ask.Payloads[k]] = true
		}
	}
	for _, o := range log {
		for k := range o.Answer.Records {
			record := &o.Answer.Records[k]
			call := sent[record.Payload]
			// A client may send a copy of a record that it has read. Only the reply tells that from a write that is read too early.
			isCopied := call > o.Return && !w.unanswered[record.Payload]
			if record.At != nil && record.At.Offset >= w.first && (call == 0 || isCopied) {
				s := storedAs(record)
				w.outside[s] = min(cmp.Or(w.outside[s], operation.Never), o.Return)
			}
		}
	}
	for _, o := range log {
		for k := range o.Answer.Records {
			delete(w.unanswered, o.Answer.Records[k].Payload)
		}
	}
	return w
}

// endShown returns the end of the log according to a reply, or operation.Never.
func endShown(o *operation.Op) int64 {
	isEnd := o.F == operation.Append || o.F == operation.ListOffsets && o.Ask.Which == op.LatestOffset && !o.Ask.ReadCommitted
	switch {
	case !o.HasAnswer() || o.Answer.Code != op.OK:
	case isEnd && o.Answer.Position != nil:
		return o.Answer.Position.Offset
	case o.Answer.End != nil:
		return *o.Answer.End
	}
	return operation.Never
}

// mark leaves out a record that is read again after a deletion of its topic, because no writer explains that.
func (w *writers) mark(log []*operation.Op, deleted []int64) {
	for _, o := range log {
		for k := range o.Answer.Records {
			if record := &o.Answer.Records[k]; record.At != nil {
				read, found := w.outside[storedAs(record)]
				record.Outside = found && !slices.ContainsFunc(deleted, func(at int64) bool { return read < at && at < o.Call })
			}
		}
	}
}
