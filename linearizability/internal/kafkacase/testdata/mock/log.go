package main

import (
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/linearizability/internal/kafkacase/testdata/mock/batch"
)

type topic struct {
	partitions  []*partition
	compactOnly bool
	cleans      bool   // see cleaner
	previous    *topic // the topic that was created before this one
}

type partition struct {
	topic     *topic
	row       sync.Mutex // stands for a database's row lock; see lockRows
	start     int64
	timeFloor int64   // the time index is pruned below this offset
	times     []int64 // by offset, so its length is the high watermark
	batches   []kmsg.RecordBatch
	commits   map[string]int64   // by group
	stored    map[[2]int64]int64 // offset by producer and sequence
	open      map[int64]int64    // first offset of each producer's open transaction
	aborted   []abort
	cleaner
}

type abort struct{ producer, first, marker int64 }

var (
	topics = map[string]*topic{}
	newest *topic
)

func find(name string, index int32) *partition {
	if t := topics[name]; t != nil && index >= 0 && int(index) < len(t.partitions) {
		return t.partitions[index]
	}
	census["unknown partitions"]++
	return nil
}

func (p *partition) end() int64 { return int64(len(p.times)) }

func after(b kmsg.RecordBatch) int64 { return b.FirstOffset + int64(b.NumRecords) }

// stable returns the last stable offset.
func (p *partition) stable() int64 {
	first := slices.Min(append(slices.Collect(maps.Values(p.open)), p.end()))
	if is("marker-unheeded") && len(p.aborted) > 0 {
		first = min(first, p.aborted[0].first)
	}
	if is("lso-below-start") {
		return first
	}
	return max(first, p.start)
}

func (p *partition) reportedStart() int64 {
	if is("stale-log-start") {
		return 0
	}
	return p.start
}

func (p *partition) append(b kmsg.RecordBatch) (offset int64) {
	if is("snappy-fatal") && b.Attributes&batch.Codec == batch.Snappy {
		panic("unknown codec")
	}
	b.FirstOffset, b.PartitionLeaderEpoch = p.end(), 0
	if id := [2]int64{b.ProducerID, int64(b.FirstSequence)}; b.ProducerID >= 0 && b.Attributes&batch.Control == 0 {
		if offset, retry := p.stored[id]; retry {
			return offset
		}
		p.stored[id] = b.FirstOffset
		if _, begun := p.open[b.ProducerID]; !begun && b.Attributes&batch.Transactional != 0 {
			p.open[b.ProducerID] = b.FirstOffset
		}
	}
	p.batches = append(p.batches, b)
	for _, r := range batch.Open(b) {
		p.times = append(p.times, b.FirstTimestamp+r.TimestampDelta64)
	}
	return b.FirstOffset
}

// endTransaction writes the marker of a producer's open transaction.
func (p *partition) endTransaction(producer int64, commit bool) {
	key := []byte{0, 0, 0, 1}
	if !commit {
		key[3], p.aborted = 0, append(p.aborted, abort{producer, p.open[producer], p.end()})
	}
	if !replaying || !is("marker-ignored") {
		delete(p.open, producer)
	}
	p.appendControl(producer, key)
}

// fence begins a transaction as Redpanda does, with a control batch that takes an offset.
func (p *partition) fence(producer int64) {
	if _, begun := p.open[producer]; !begun {
		p.open[producer] = p.end()
		p.appendControl(producer, []byte{0, 0, 0xff, 0xff})
	}
}

func (p *partition) appendControl(producer int64, key []byte) {
	header := kmsg.RecordBatch{Attributes: batch.Transactional | batch.Control, ProducerID: producer, FirstSequence: -1}
	p.append(batch.Seal(header, kmsg.Record{Key: key, Value: make([]byte, 6)}))
}

func (p *partition) fetch(offset int64, committed bool, out *kmsg.FetchResponseTopicPartition) {
	if offset > p.end() && !is("empty-beyond-end") || offset < p.start && !is("fetch-below-start") {
		out.ErrorCode, out.HighWatermark = kerr.OffsetOutOfRange.Code, -1
		return
	}
	out.HighWatermark, out.LastStableOffset, out.LogStartOffset = p.end(), p.stable(), p.reportedStart()
	if is("fetch-watermark") && len(p.batches) == 0 {
		out.HighWatermark = 0
	}
	for _, b := range p.batches {
		if after(b) > offset && !p.isLost(b) && (!committed || offset < out.LastStableOffset && b.FirstOffset < out.LastStableOffset) {
			out.RecordBatches = p.served(b).AppendTo(out.RecordBatches)
			if is("short-segments") {
				break
			}
		}
	}
	for _, a := range p.aborted {
		if is("commit-aborted") {
			a.first = 0
		}
		unlisted := is("aborted-visible") && a.first < p.start || is("abort-unlisted") && a.producer == 2
		if committed && a.marker >= offset && !unlisted {
			out.AbortedTransactions = append(out.AbortedTransactions,
				kmsg.FetchResponseTopicPartitionAbortedTransaction{ProducerID: a.producer, FirstOffset: a.first})
		}
	}
}

func (p *partition) isLost(b kmsg.RecordBatch) bool {
	if !p.topic.compactOnly || !is("key-lost") && !is("tombstone-lost") {
		return false
	}
	return slices.ContainsFunc(batch.Open(b), func(r kmsg.Record) bool {
		return is("key-lost") && string(r.Key) == "only" || is("tombstone-lost") && r.Value == nil
	})
}

// served returns a batch as a Fetch returns it.
func (p *partition) served(b kmsg.RecordBatch) *kmsg.RecordBatch {
	straddles := b.FirstOffset < p.start
	dropsKeys, dropsHeaders := is("straddle-keys") && straddles, is("no-headers") || is("straddle-headers") && straddles
	if !dropsKeys && !dropsHeaders {
		return &b
	}
	records := batch.Open(b)
	for i := range records {
		if dropsKeys {
			records[i].Key = nil
		} else {
			records[i].Headers = nil
		}
	}
	return new(batch.Seal(b, records...))
}

func (p *partition) listOffset(query int64, committed bool) (offset, timestamp int64) {
	const latest, earliest = -1, -2
	switch empty := len(p.batches) == 0; {
	case query == latest && empty && is("latest-regresses"):
		return 0, -1
	case query == latest && committed:
		return p.stable(), -1
	case query == latest:
		return p.end(), -1
	case query == earliest && empty && is("earliest-last-row"):
		return max(p.end()-1, 0), -1
	case query == earliest && !empty && is("earliest-batch-base"):
		return p.batches[0].FirstOffset, -1
	case query == earliest && !empty && is("earliest-timestamp"):
		return p.start, p.times[p.start]
	case query == earliest:
		return p.start, -1
	}
	for at := p.timeFloor; at < p.end(); at++ {
		if p.times[at] >= query {
			return at, p.times[at]
		}
	}
	return -1, -1
}
