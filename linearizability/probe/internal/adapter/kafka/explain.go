package kafka

import (
	"fmt"
	"maps"
	"slices"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Setup describes, for a bug report, how to create the Kafka topic.
func (b *broker) Setup([]string) (lines []string) {
	if b.Local {
		lines = append(lines, "Prepare each node with `kafka-storage.sh format --cluster-id "+clusterID+" --config FILE`, and start it with `kafka-server-start.sh FILE`.")
	}
	if b.ranCase() {
		return lines // a case creates its own topics
	}
	if b.Settings["segment-bytes"] != "" {
		lines = append(lines, "The topic gets small segments from `internal.segment.bytes`, because `segment.bytes` must be at least 1 MiB.")
	}
	if b.Settings["retention"] != "" {
		lines = append(lines, fmt.Sprintf("Just before the first DeleteRecords, set `%s=%s` on the topic with IncrementalAlterConfigs.", retentionBytes, b.Settings["retention-bytes"]))
	}
	text := fmt.Sprintf("Create the topic `%s` with the partition count %d and replication factor %d", b.Topic, b.partitions(), b.Replicas)
	config := b.topicConfig()
	for _, name := range slices.Sorted(maps.Keys(config)) {
		text += fmt.Sprintf(", `%s=%s`", name, config[name])
	}
	lines = append(lines, text+". Each request goes once to the leader or the group's coordinator.")
	if b.partitions() > 1 {
		text = fmt.Sprintf("The steps use partition %d. Before them, produce %d records to each other partition", b.probed(), siblingRecords)
		if b.siblingsCommit() {
			text += fmt.Sprintf(", and commit its offset 1 for the group `%s`", adapter.Keys[0])
		}
		lines = append(lines, text+". After them, read those partitions.")
	}
	if b.secondProtocol && b.hasTransactors() {
		lines = append(lines, "The cluster has `transaction.version=2`, and the producers use that protocol, as the Java client does.")
	}
	if codec := b.Settings["compression"]; codec != "" {
		lines = append(lines, "Compress each batch with "+codec+".")
	}
	if b.tagsRecords() {
		lines = append(lines, fmt.Sprintf("Give each record the last %d bytes of its name as the header `%s`, and as the key unless a step names one.", tagBytes, headerName))
	}
	return lines
}

// Explain describes request o in Kafka's terms, for a bug report. It converts the probe's consumer
// offset (the last message read) to Kafka's committed offset (the next one to read).
func (b *broker) Explain(o *operation.Op) string {
	if o.Ask.ReadCommitted {
		return "With read_committed, " + explain(o)
	}
	return explain(o)
}

func explain(o *operation.Op) string {
	switch ask := &o.Ask; o.F {
	case operation.Append:
		batch := fmt.Sprintf("the values `%s`", ask.Payloads)
		if ask.Tombstone {
			batch = fmt.Sprintf("a null value, the header `%s=%s`", headerName, ask.Payloads[0])
		}
		if ask.Subject != "" {
			batch += fmt.Sprintf(", the key `%s`", ask.Subject)
		}
		if ask.Timestamp != nil {
			batch += fmt.Sprintf(", the CreateTime %d", *ask.Timestamp)
		}
		if ask.DedupID != "" {
			batch += fmt.Sprintf(", the sequence 0 of the idempotent producer `%s` (one InitProducerId for each name)", ask.DedupID)
		}
		if ask.Transaction != "" {
			return fmt.Sprintf("In a transaction of the producer `%s`, produce one batch with %s, and take the base offset", ask.Transaction, batch)
		}
		return "Produce one batch with " + batch + " and acks=all, and take the base offset"
	case operation.EndTransaction:
		return fmt.Sprintf("%s the transaction of `%s`, and wait for its marker", map[bool]string{true: "Commit", false: "Abort"}[*ask.Committed], ask.Transaction)
	case operation.CreateTopic:
		return "CreateTopics for the topic, where TOPIC_ALREADY_EXISTS counts as success"
	case operation.RecreateTopic:
		return "Delete the topic, create it again, and wait until every node's metadata has the new one"
	case operation.Poll:
		return fmt.Sprintf("Fetch from offset %s, and take at most %d records", ask.At, *ask.Max)
	case operation.DeleteRecords:
		return fmt.Sprintf("DeleteRecords before offset %s, and take the low watermark", ask.At)
	case operation.StoreBookmark:
		return fmt.Sprintf("OffsetCommit of offset %d for the group `%s`", ask.At.Offset+1, ask.Key)
	case operation.GetBookmark:
		return fmt.Sprintf("OffsetFetch for the group `%s`, and take the offset less 1", ask.Key)
	case operation.DeleteBookmark:
		return fmt.Sprintf("OffsetDelete for the group `%s`", ask.Key)
	case operation.ListOffsets:
		if ask.Which == op.OffsetForTimestamp {
			return fmt.Sprintf("ListOffsets for the timestamp %d", *ask.Timestamp)
		}
		return fmt.Sprintf("ListOffsets for the %s offset", ask.Which)
	}
	return ""
}
