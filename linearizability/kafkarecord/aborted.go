package kafkarecord

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Under read_committed a broker still sends aborted records, with a list of their transactions. The history has what
// remains after the rule that every client applies (CompletedFetch.nextFetchedRecord).

// abortFilter recognizes the aborted batches of one partition in a reply. The zero value recognizes none.
type abortFilter struct {
	// ahead holds the transactions that have not begun, by first offset.
	ahead    []kmsg.FetchResponseTopicPartitionAbortedTransaction
	aborting map[int64]bool // by producer
}

func newAbortFilter(listed []kmsg.FetchResponseTopicPartitionAbortedTransaction) abortFilter {
	if len(listed) == 0 {
		return abortFilter{}
	}
	byOffset := func(a, b kmsg.FetchResponseTopicPartitionAbortedTransaction) int {
		return cmp.Compare(a.FirstOffset, b.FirstOffset)
	}
	return abortFilter{slices.SortedFunc(slices.Values(listed), byOffset), map[int64]bool{}}
}

// drops reports whether a client skips the records of a batch. It must get the batches in order.
func (f *abortFilter) drops(batch *kmsg.RecordBatch) bool {
	for len(f.ahead) > 0 && f.ahead[0].FirstOffset <= batch.FirstOffset+int64(batch.LastOffsetDelta) {
		f.aborting[f.ahead[0].ProducerID], f.ahead = true, f.ahead[1:]
	}
	if isAbortMarker(batch) {
		delete(f.aborting, batch.ProducerID)
	}
	return batch.Attributes&transactionalBit != 0 && f.aborting[batch.ProducerID]
}

// isAbortMarker reads the key of a control record, which has a version and then the type 0. No broker compresses one.
func isAbortMarker(batch *kmsg.RecordBatch) bool {
	if batch.Attributes&controlBit == 0 || batch.NumRecords == 0 {
		return false
	}
	var r kmsg.Record
	return r.UnsafeReadFrom(batch.Records) == nil && len(r.Key) >= 4 && binary.BigEndian.Uint16(r.Key[2:]) == 0
}
