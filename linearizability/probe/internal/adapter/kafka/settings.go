package kafka

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"purgelab/linearizability/internal/kafkacase"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

const deleteRetention = "delete-retention-ms"

var settings = []adapter.Setting{
	adapter.Sync,
	{
		Name: "segment-bytes", Help: "size at which a segment rolls; deleted segments are then removed at once",
		Values: []string{"0", "1000", "20000", "100000"}, Min: 100, Max: 1 << 30, Fills: true, Optional: true,
	},
	{
		Name: "retention-bytes", Help: "bytes that the log keeps",
		Values: []string{"0", "300", "2000", "50000"}, Min: 1, Max: 1 << 30, Rare: true, Limit: true, Optional: true,
	},
	{
		Name: "retention-ms", Help: "age at which a segment expires",
		Values: []string{"0", "150", "500"}, Min: 1, Max: 1 << 30, Rare: true, Limit: true, Optional: true,
	},
	{
		Name: "cleanup", Help: "the cleanup policy; compact alone must refuse DeleteRecords",
		Values: []string{"delete", "compact", "compact+delete"}, Rare: true, Optional: true,
	},
	{Name: "timestamps", Help: "unordered: the producers' timestamps may fall", Values: []string{"clock", "unordered"}, Rare: true},
	adapter.RecreateSetting,
	{Name: "retention", Help: "lowered: the topic gets its retention-bytes only just before its first DeleteRecords", Values: []string{"fixed", "lowered"}, Rare: true},
	{
		Name: "partitions", Help: "partitions of the topic; the middle one is tested, and the others must not change",
		Values: []string{"0", "3"}, Min: 2, Max: 16, Rare: true, Optional: true,
	},
	{Name: "compression", Help: "the codec of the producers' batches", Values: kafkacase.Codecs, Rare: true, Optional: true},
	{
		Name: deleteRetention, Help: "time for which compaction keeps a tombstone or a marker (default: a day; 1 in a search)",
		Values: []string{"0"}, Min: 1, Max: 1 << 30, Optional: true,
	},
	{
		// It only changes how soon a kill must follow a deletion, so it is no condition of a failure.
		Name: "checkpoint-ms", Help: "interval at which the log start is saved (default 500; Kafka's own is 60000)",
		Values: []string{"0"}, Min: 1, Max: 60_000, Server: true, Enables: true,
	},
}

// needs maps a setting, or one of its values, to the element of kafkacase.Features that it needs.
var needs = map[string]string{
	"segment-bytes": "segment-bytes", "retention-bytes": "retention-bytes", "retention": "incremental-alter-configs",
	"cleanup=compact": "cleanup-compact", "cleanup=compact+delete": "cleanup-compact-delete", "timestamps": "unlimited-retention",
	deleteRetention: "delete-retention", "topic": "delete-topics", "partitions": "several-partitions",
	"compression=gzip": "gzip", "compression=snappy": "snappy", "compression=lz4": "lz4", "compression=zstd": "zstd",
}

func needsOf(s adapter.Settings) (features []string) {
	for name, value := range s {
		features = append(features, cmp.Or(needs[name], needs[name+"="+value]))
	}
	return features
}

// search has a shape with about two batches in a segment, and one for each other way of cleaning up.
var search = adapter.Search{
	Topics: 300, ClusterTopics: 200,
	Shapes: []adapter.Settings{
		{"timestamps": "unordered"},
		{"segment-bytes": "25000", "payload-bytes": "10000"},
		{"partitions": "3"},
		{"compression": "gzip"},
		{"cleanup": "compact+delete"},
		{"retention-bytes": "300"},
		{"retention-bytes": "300", "retention": "lowered"},
	},
	Lifecycle:  adapter.Settings{"topic": "recreated"},
	Compaction: adapter.Settings{"cleanup": "compact", deleteRetention: "1"},
}

// promptCleanup holds Kafka settings that make it delete and compact segments within a short probe.
const promptCleanup = `log.retention.check.interval.ms=100
log.segment.delete.delay.ms=0
log.cleaner.backoff.ms=100
`

func needsCleanup(s adapter.Settings) bool {
	return slices.ContainsFunc([]string{"segment-bytes", "retention-bytes", "retention-ms", "cleanup"}, func(name string) bool { return s[name] != "" })
}

const (
	// segmentAge rolls the segments, because retention by size and compaction spare the active one.
	segmentAge = 50 * time.Millisecond
	// batchOverhead is the header of a record batch. recordOverhead bounds the fields of a record
	// besides its value, with its key and header.
	batchOverhead, recordOverhead = 61, 15 + 2*tagBytes
	// batchMessages is the largest batch of a random workload, and maxBatchBytes is below Kafka's default limit.
	batchMessages, maxBatchBytes = 16, 1 << 20
)

func check(c *adapter.Config) error {
	switch s := c.Settings; {
	case s["timestamps"] != "" && s["retention-ms"] != "":
		return errors.New("timestamps=unordered takes no retention-ms, because its timestamps are not those of a clock")
	case s["retention"] != "" && s["retention-bytes"] == "":
		return errors.New("retention=lowered needs retention-bytes")
	case s["cleanup"] == "compact" && (s["retention-ms"] != "" || s["retention-bytes"] != ""):
		return errors.New("retention needs cleanup=delete or cleanup=compact+delete")
	case s[deleteRetention] != "" && s["cleanup"] == "":
		return errors.New("delete-retention-ms needs cleanup=compact or cleanup=compact+delete")
	case s["partitions"] != "" && (cmp.Or(s["retention-ms"], s["retention-bytes"], s["cleanup"]) != "" || c.RecreatesTopic()):
		return errors.New("partitions takes no retention, compaction or topic=recreated, because the other partitions must keep their records")
	case s["compression"] != "" && s["retention-bytes"] != "":
		return errors.New("compression takes no retention-bytes, because the size of a compressed batch is not known")
	}
	return c.CheckRecreation()
}

// describeSettings adds to p the retention limits and the features that the topic's settings
// enable.
func (b *broker) describeSettings(p *adapter.Profile) {
	s := b.Settings
	if p.MaxAge = s.Millis("retention-ms"); s["retention-bytes"] != "" {
		p.Limits.Bytes, p.Limits.AppendOverhead, p.Limits.MessageOverhead = uint32(s.Int("retention-bytes")), batchOverhead, recordOverhead
	}
	p.MaxMessageBytes = max(b.segmentBytes()-batchOverhead-recordOverhead, 0)
	if size := b.segmentBytes(); size > 0 || s[adapter.PayloadBytes.Name] != "" { // a script's larger append is split
		p.MaxAppend = min(cmp.Or(size, maxBatchBytes), maxBatchBytes) / b.recordBytes()
	}
	if s["cleanup"] != "" {
		p.Limits.PerSubject, p.RefusesPurges = 1, s["cleanup"] == "compact"
		p.Features = append(p.Features, adapter.MessageKeys)
		p.SegmentAge, p.TombstoneAge = segmentAge, s.Millis(deleteRetention)
	}
	if s["timestamps"] != "" {
		p.MaxAppend = 1 // a history records the timestamp only of a single-message append
		p.Features = append(p.Features, operation.FeatureProducerTime)
	}
	if b.RecreatesTopic() {
		p.Features = append(p.Features, operation.FeatureRecreateTopic, operation.FeatureCreateTopic)
	}
}

// segmentBytes returns the size of a segment, or 0 for the default. It holds the workload's largest batch,
// because Kafka refuses a batch that is larger than a segment.
func (b *broker) segmentBytes() int {
	if size := b.Settings.Int("segment-bytes"); size > 0 {
		return max(size, batchMessages*b.recordBytes())
	}
	return 0
}

// recordBytes bounds the size of a record, with its share of the batch's header.
func (b *broker) recordBytes() int { return b.Settings.Int(adapter.PayloadBytes.Name) + 100 }

// tuning lists the keys of a topic's configuration that a setting works without. Compatible servers often lack them.
var tuning = []string{"min.insync.replicas", "segment.ms", "min.cleanable.dirty.ratio", "file.delete.delay.ms"}

// topicConfig returns the configuration of the topic.
func (b *broker) topicConfig() map[string]string {
	config, segmentMillis := map[string]string{}, fmt.Sprint(segmentAge.Milliseconds())
	if b.Replicas > 1 {
		config["min.insync.replicas"] = strconv.Itoa(b.Replicas/2 + 1)
	}
	if size := b.segmentBytes(); size > 0 {
		config["internal.segment.bytes"] = strconv.Itoa(size) // segment.bytes must be at least 1 MiB
	}
	for _, name := range []string{"retention-bytes", "retention-ms"} {
		if limit := b.Settings[name]; limit != "" {
			config[strings.ReplaceAll(name, "-", ".")], config["segment.ms"] = limit, segmentMillis
		}
	}
	if b.Settings["retention"] != "" {
		delete(config, retentionBytes)
	}
	if policy := b.Settings["cleanup"]; policy != "" {
		config["cleanup.policy"], config["segment.ms"] = strings.ReplaceAll(policy, "+", ","), segmentMillis
		config["min.cleanable.dirty.ratio"] = "0"
	}
	if b.Settings["cleanup"] == "compact" {
		// Kafka closes the connection of a Fetch whose segment it deletes, and each pass replaces a segment.
		config["file.delete.delay.ms"] = "3000"
	}
	if limit := b.Settings[deleteRetention]; limit != "" {
		config["delete.retention.ms"] = limit
	}
	if b.Settings["timestamps"] != "" {
		config["retention.ms"] = "-1" // the probe's timestamps lie in 1970 and would expire
	}
	maps.DeleteFunc(config, func(name, _ string) bool { return b.untuned && slices.Contains(tuning, name) })
	return config
}
