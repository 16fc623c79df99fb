package main

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/linearizability/internal/kafkacase/testdata/mock/batch"
)

// segmentMillis is the age at which an append closes the active segment.
const segmentMillis = 50

// cleaner compacts a topic that has a delete.retention.ms, whose value it takes for 0. It runs within the append that
// closes a segment, so a replay of the journal repeats it.
type cleaner struct {
	// active is the first offset of the active segment, and cleaned the offset up to which the last pass went.
	active, cleaned int64
}

// roll precedes the append of a batch.
func (p *partition) roll(next kmsg.RecordBatch) {
	if !p.topic.cleans || is("correct-no-cleaner") || p.active == p.end() || next.FirstTimestamp-p.times[p.active] <= segmentMillis {
		return
	}
	p.active = p.end()
	limit := p.stable()
	if is("cleans-open") {
		limit = p.active
	}
	p.clean(limit)
	p.cleaned = limit
}

// clean removes what it may below an offset, and gives each remaining record a batch of its own.
func (p *partition) clean(limit int64) {
	newest := map[string]int64{}
	p.eachRecord(func(b kmsg.RecordBatch, r kmsg.Record) {
		if b.FirstOffset < limit && b.Attributes&batch.Control == 0 && (!p.isAborted(b) || is("aborted-replaces")) {
			newest[string(r.Key)] = b.FirstOffset
		}
	})
	var kept []kmsg.RecordBatch
	p.eachRecord(func(b kmsg.RecordBatch, r kmsg.Record) {
		if b.FirstOffset >= limit || p.keeps(b, r, newest) {
			kept = append(kept, batch.Seal(b, r))
		}
	})
	p.batches = kept
	if is("abort-forgotten") {
		p.aborted = slices.DeleteFunc(p.aborted, func(a abort) bool { return a.marker < p.cleaned })
	}
}

func (p *partition) keeps(b kmsg.RecordBatch, r kmsg.Record, newest map[string]int64) bool {
	cleanedBefore, replaced := b.FirstOffset < p.cleaned, b.FirstOffset < newest[string(r.Key)]
	switch {
	case b.Attributes&batch.Control != 0:
		return true
	case p.isAborted(b):
		return is("abort-forgotten")
	case r.Value == nil:
		return !replaced && !cleanedBefore
	case is("cleans-only-new") && cleanedBefore, is("value-returns") && replaying && string(r.Key) == "a":
		return true
	}
	return !replaced
}

// eachRecord calls f with each record, and with a header of its batch that has the record's offset.
func (p *partition) eachRecord(f func(kmsg.RecordBatch, kmsg.Record)) {
	for _, b := range p.batches {
		for _, r := range batch.Open(b) {
			own := b
			own.FirstOffset += int64(r.OffsetDelta)
			f(own, r)
		}
	}
}

func (p *partition) isAborted(b kmsg.RecordBatch) bool {
	return slices.ContainsFunc(p.aborted, func(a abort) bool {
		return a.producer == b.ProducerID && a.first <= b.FirstOffset && b.FirstOffset < a.marker
	})
}
