package kafka

import (
	"bytes"
	"cmp"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/internal/excerpt"
	"purgelab/linearizability/internal/kafkacase"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

// A history records only a record's value, so the adapter itself checks its key and header. Both hold the
// record's tag, which is the end of its name. The key of a compacted topic is the append's subject instead.
// A tombstone has no value, so its header holds its whole payload.
const headerName, tagBytes = "h", 4

// nameOf returns a value without its padding.
func nameOf(value []byte) string {
	name, _, _ := bytes.Cut(value, []byte("."))
	return string(name)
}

func tagOf(name string) string { return name[max(len(name)-tagBytes, 0):] }

// tagsRecords reports whether the records carry a tag.
func (b *broker) tagsRecords() bool { return !b.waives(kafkacase.KeysAndHeaders) }

// newRecord returns the record for one payload of an append, and remembers its key.
func (b *broker) newRecord(payload string, ask *operation.Ask) kmsg.Record {
	if ask.Tombstone {
		b.keys.Store(nameOf([]byte(payload)), ask.Subject)
		b.tombstones.Store(nameOf([]byte(payload)), true)
		return kmsg.Record{Key: []byte(ask.Subject), Headers: []kmsg.Header{{Key: headerName, Value: []byte(payload)}}}
	}
	r, key := kmsg.Record{Value: []byte(payload)}, ask.Subject
	if name := nameOf(r.Value); b.tagsRecords() {
		key, r.Headers = cmp.Or(ask.Subject, tagOf(name)), []kmsg.Header{{Key: headerName, Value: []byte(tagOf(name))}}
		b.keys.Store(name, key)
	}
	if key != "" {
		r.Key = []byte(key)
	}
	return r
}

// payloadOf returns the payload that a history records.
func payloadOf(r *kgo.Record) []byte {
	if r.Value == nil && len(r.Headers) > 0 {
		return r.Headers[0].Value
	}
	return r.Value
}

// checkRecord compares a fetched record with the produced one. The checker reports one that was never produced.
func (b *broker) checkRecord(r *kgo.Record) {
	name := nameOf(payloadOf(r))
	key, produced := b.keys.Load(name)
	if !produced {
		return
	}
	changed := func(part, sent string) {
		b.observe(adapter.Violation{
			Class: adapter.ChangedRecord, Promise: "a record keeps its " + part,
			Reason: fmt.Sprintf("%s at offset %d was produced with %s=%s, and fetched with %s", name, r.Offset, part, sent, excerpt.Message(b.Redact.Text(kafkacase.DescribeKeyAndHeaders(r)))),
		})
	}
	if key != string(r.Key) {
		changed("key", key.(string))
	}
	if _, deletes := b.tombstones.Load(name); deletes != (r.Value == nil) {
		changed("value", name)
	} else if deletes {
		return
	}
	if len(r.Headers) != 1 || r.Headers[0].Key != headerName || string(r.Headers[0].Value) != tagOf(name) {
		changed("headers", headerName+":"+tagOf(name))
	}
}
