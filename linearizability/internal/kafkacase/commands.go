package kafkacase

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

// Legend explains the commands to the reader of a bug report, in Markdown.
const Legend = "`p` is the partition, by default 0. `produce` sends one batch of `key:value@timestamp` records, with timestamps relative to a recent time. " +
	"`delete-records` is one request, with a topic, a partition and an offset in each entry. `offsets` and `timestamps` are ListOffsets. " +
	"`fetch` shows the records that a consumer hands on. `start` is the log start offset, and `stable` the last stable offset. " +
	"If the server numbers the records of a transaction otherwise, or `holes` is allowed, all offsets are translated to Kafka's."

var commands = map[string]func(*command){
	"advertises": (*command).advertises, "create-topic": (*command).createTopic, "delete-topic": (*command).deleteTopic,
	"produce": (*command).produce, "fetch": (*command).fetch, "offsets": (*command).offsets, "timestamps": (*command).timestamps,
	"delete-records": (*command).deleteRecords, "commit": (*command).commit, "committed": (*command).committed,
	"init-producer": (*command).initProducer, "begin-txn": (*command).beginTxn, "end-txn": (*command).endTxn,
	"end-txn-beside-delete-records": (*command).endTxnBesideDeleteRecords, "create-topics-concurrently": (*command).createTopicsConcurrently,
}

// idempotent lists the commands that can be repeated after an error.
var idempotent = []string{"fetch", "offsets", "timestamps", "delete-records", "committed"}

const (
	latest, earliest               = -1, -2
	readUncommitted, readCommitted = 0, 1
	// LogStartVersion is the first version of Fetch and of Produce that reports the log start offset.
	LogStartVersion = 5
)

// advertises checks that ApiVersions lists the argument "api", with the argument "version" if there is one.
func (c *command) advertises() {
	for key, api := range c.offered {
		if v := int16(c.number("version", int64(api.MaxVersion))); key.Name() == c.text("api") && api.MinVersion <= v && v <= api.MaxVersion {
			c.printf(success)
			return
		}
	}
	stop(lastAnswer("not advertised"))
}

// controller returns the node that creates and deletes topics.
func (c *command) controller() int32 {
	resp := send[*kmsg.MetadataResponse](c, anyNode, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}})
	if len(resp.Brokers) == 1 {
		return anyNode
	}
	return resp.ControllerID
}

// createTopic creates a topic, and waits until it is served. Each line of the input is a setting.
func (c *command) createTopic() {
	topic := kmsg.CreateTopicsRequestTopic{
		Topic: c.partition().topic, NumPartitions: int32(c.number("partitions", 1)), ReplicationFactor: int16(c.number("replicas", int64(c.Replicas))),
	}
	for setting := range strings.FieldsSeq(c.input) {
		name, value, _ := strings.Cut(setting, "=")
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	if !slices.Contains(c.created, topic.Topic) {
		c.created = append(c.created, topic.Topic)
	}
	req := &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{topic}, TimeoutMillis: Millis(c.requestTimeout()), ValidateOnly: c.has("validate-only")}
	code := only(send[*kmsg.CreateTopicsResponse](c, c.controller(), req).Topics).ErrorCode
	if code == 0 && !req.ValidateOnly {
		c.awaitTopic(topic.Topic, max(topic.NumPartitions, 1))
	}
	c.printf("%s", status(code))
}

// createTopicsConcurrently creates the argument "count" of topics, each on a connection of its own. A server may
// refuse some of them.
func (c *command) createTopicsConcurrently() {
	var requests errgroup.Group
	controller := c.controller()
	for i := range c.number("count", 0) {
		topic := kmsg.CreateTopicsRequestTopic{Topic: fmt.Sprint(c.Prefix, i), NumPartitions: 1, ReplicationFactor: int16(c.Replicas)}
		c.created = append(c.created, topic.Topic)
		own := c.onNewConnection()
		defer own.conn.Close()
		requests.Go(func() error {
			return own.run(func(c *command) {
				send[*kmsg.CreateTopicsResponse](c, controller, &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{topic}, TimeoutMillis: Millis(c.requestTimeout())})
			})
		})
	}
	stop(requests.Wait())
	c.printf(success)
}

// awaitTopic finds the leaders of a new topic, and waits until they serve it.
func (c *command) awaitTopic(name string, partitions int32) {
	must(kmsg.ListOffsets, c.retry(func() int16 {
		topic := c.metadataOf(name)
		for _, p := range topic.Partitions {
			id := partition{name, p.Partition}
			c.leaders[id], c.epochs[id] = p.Leader, p.LeaderEpoch
			c.offsetMaps[id] = &offsetMap{gaps: Waives(c.waivers, holes)}
		}
		code := topic.ErrorCode
		for i := int32(0); code == 0 && i < partitions; i++ {
			code = c.listOffset(partition{name, i}, latest, readUncommitted).ErrorCode
		}
		return code
	}))
}

func (c *command) metadataOf(topic string) kmsg.MetadataResponseTopic {
	return only(send[*kmsg.MetadataResponse](c, anyNode, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).Topics)
}

// stopAfterElection ends the case with a transient error if a topic has had an election since its creation.
func (c *command) stopAfterElection(topic string) {
	for _, p := range c.metadataOf(topic).Partitions {
		if p.LeaderEpoch != c.epochs[partition{topic, p.Partition}] {
			stop(kerr.FencedLeaderEpoch)
		}
	}
}

// deleteTopic deletes a topic, and waits until the metadata no longer lists it.
func (c *command) deleteTopic() {
	name := c.partition().topic
	req := &kmsg.DeleteTopicsRequest{TopicNames: []string{name}, TimeoutMillis: Millis(c.requestTimeout())}
	code := only(send[*kmsg.DeleteTopicsResponse](c, c.controller(), req).Topics).ErrorCode
	gone := func() bool {
		topics := send[*kmsg.MetadataResponse](c, anyNode, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}).Topics
		return len(topics) == 0 || topics[0].ErrorCode != 0 && !IsTransient(kerr.ErrorForCode(topics[0].ErrorCode))
	}
	if code == 0 && !c.eventually(gone) {
		stop(lastAnswer("the topic still exists"))
	}
	maps.DeleteFunc(c.leaders, func(p partition, _ int32) bool { return p.topic == name })
	c.printf("%s", status(code))
}

// produce sends a batch, whose records the input lists as [key:]value[@timestamp]. The argument "copies" repeats
// them, and "batches" the request. A batch with a "sequence" is that of the session's producer, or of "producer".
// "retry" marks a batch that was sent before, "headers" gives each record two, and the name of a codec selects it.
func (c *command) produce() {
	var records []kmsg.Record
	for word := range strings.FieldsSeq(c.input) {
		value, timestamp, _ := strings.Cut(word, "@")
		r := kmsg.Record{Value: []byte(value), TimestampDelta64: parse(cmp.Or(timestamp, "0"))}
		if key, value, ok := strings.Cut(value, ":"); ok {
			r.Key, r.Value = []byte(key), []byte(value)
		}
		if c.has("headers") {
			r.Headers = []kmsg.Header{{Key: "k", Value: r.Key}, {Key: "v", Value: r.Value}}
		}
		records = append(records, r)
	}
	batch, req := NewBatch(c.Epoch), &kmsg.ProduceRequest{Acks: int16(c.number("acks", -1)), TimeoutMillis: Millis(c.requestTimeout())}
	if by := &c.producer; c.has("sequence") {
		batch.ProducerID, batch.ProducerEpoch = c.number("producer", by.id), int16(c.number("epoch", int64(by.epoch)))
		batch.FirstSequence, req.TransactionID = int32(c.number("sequence", 0)), by.transaction
	}
	if req.TransactionID != nil {
		batch.Attributes |= transactional
	}
	batch.Attributes |= int16(max(slices.IndexFunc(Codecs, c.has), 0))
	records = slices.Repeat(records, int(c.number("copies", 1)))
	to, raw := c.partition(), EncodeBatch(batch, records)
	if c.has("flip-bit") {
		raw[len(raw)-2] ^= 1
	}
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: to.topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: to.index, Records: raw}}}}
	var p kmsg.ProduceResponseTopicPartition
	for n := c.number("batches", 1); n > 0 && p.ErrorCode == 0; n-- {
		p = only(only(send[*kmsg.ProduceResponse](c, c.leader(to), req).Topics).Partitions)
		if p.ErrorCode == 0 && !c.has("retry") {
			c.offsetsOf(to).appended(p.BaseOffset, int64(len(records)))
		}
	}
	if c.has("create-time") && p.LogAppendTime > 0 {
		stop(lastAnswer("the topic has LogAppendTime"))
	}
	c.printf("%s offset=%d", status(p.ErrorCode), c.shown(p.BaseOffset))
	if c.has("show-start") {
		c.out[0] += " start=" + logStart(c.shown(p.LogStartOffset), req.Version)
	}
}

func logStart(offset int64, version int16) string {
	if version < LogStartVersion {
		return absent
	}
	return fmt.Sprint(offset)
}

// shown translates an offset of the command's partition for its answer.
func (c *command) shown(offset int64) int64 { return c.offsetsOf(c.partition()).toKafka(offset) }

func (c *command) listOffset(p partition, timestamp int64, isolation int8) kmsg.ListOffsetsResponseTopicPartition {
	req := kmsg.NewPtrListOffsetsRequest()
	req.IsolationLevel = isolation
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: p.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{
		{Partition: p.index, CurrentLeaderEpoch: -1, Timestamp: timestamp},
	}}}
	return only(only(send[*kmsg.ListOffsetsResponse](c, c.leader(p), req).Topics).Partitions)
}

func (c *command) offsets() {
	first, end := c.listOffset(c.partition(), earliest, c.isolation()), c.listOffset(c.partition(), latest, c.isolation())
	c.printf("%s earliest=%d latest=%d", status(cmp.Or(first.ErrorCode, end.ErrorCode)), c.shown(first.Offset), c.shown(end.Offset))
}

// timestamps looks up each word of the input, which is a time, "earliest" or "latest".
func (c *command) timestamps() {
	for word := range strings.FieldsSeq(c.input) {
		query, special := map[string]int64{"earliest": earliest, "latest": latest}[word]
		if !special {
			query = c.Epoch + parse(word)
		}
		p := c.listOffset(c.partition(), query, readUncommitted)
		if p.Timestamp >= c.Epoch {
			p.Timestamp -= c.Epoch
		}
		c.printf("%s: %s offset=%d timestamp=%d", word, status(p.ErrorCode), c.shown(p.Offset), p.Timestamp)
	}
}

// deleteRecords sends one request to each leader. Each line of the input has a topic, a partition and a cutoff.
// An unknown partition goes with the last known one.
func (c *command) deleteRecords() {
	var partitions []partition
	var cutoffs []int64
	host := int32(anyNode)
	for line := range strings.Lines(c.input) {
		f := strings.Fields(line)
		p := partition{c.Prefix + f[0], int32(parse(f[1]))}
		if partitions, cutoffs = append(partitions, p), append(cutoffs, parse(f[2])); c.leader(p) != anyNode {
			host = c.leader(p)
		}
	}
	requests := map[int32][]kmsg.DeleteRecordsRequestTopic{host: nil}
	for i, p := range partitions {
		node := c.leader(p)
		if node == anyNode {
			node = host
		}
		if n := len(requests[node]); n == 0 || requests[node][n-1].Topic != p.topic {
			requests[node] = append(requests[node], kmsg.DeleteRecordsRequestTopic{Topic: p.topic})
		}
		t := &requests[node][len(requests[node])-1]
		t.Partitions = append(t.Partitions, kmsg.DeleteRecordsRequestTopicPartition{Partition: p.index, Offset: c.offsetsOf(p).toServer(cutoffs[i])})
	}
	for node, topics := range requests {
		for _, t := range send[*kmsg.DeleteRecordsResponse](c, node, &kmsg.DeleteRecordsRequest{Topics: topics, TimeoutMillis: Millis(c.requestTimeout())}).Topics {
			for _, p := range t.Partitions {
				low := c.offsetsOf(partition{t.Topic, p.Partition}).toKafka(p.LowWatermark)
				c.printf("%s %d: %s low-watermark=%d", t.Topic, p.Partition, status(p.ErrorCode), low)
			}
		}
	}
	slices.Sort(c.out)
}

// fetchOffsets returns the offsets of the argument "group", and its coordinator, once that has loaded them.
func (c *command) fetchOffsets(topics []kmsg.OffsetFetchRequestTopic) (resp *kmsg.OffsetFetchResponse, node int32) {
	group := c.Prefix + c.text("group")
	code := c.retry(func() int16 {
		node = c.coordinator(ofGroup, group)
		resp = send[*kmsg.OffsetFetchResponse](c, node, &kmsg.OffsetFetchRequest{Group: group, Topics: topics})
		return resp.ErrorCode
	})
	if code != kerr.GroupIDNotFound.Code {
		must(kmsg.OffsetFetch, code)
	}
	return resp, node
}

func (c *command) commit() { c.commitAs(kmsg.NewPtrOffsetCommitRequest()) }

// commitAs completes and sends a request that names the group's member.
func (c *command) commitAs(req *kmsg.OffsetCommitRequest) {
	_, node := c.fetchOffsets(nil)
	p, metadata := c.partition(), strings.Repeat(c.text("metadata"), int(c.number("repeat", 1)))
	req.Group, req.Topics = c.Prefix+c.text("group"), []kmsg.OffsetCommitRequestTopic{{
		Topic: p.topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: p.index, Offset: c.number("offset", 0), LeaderEpoch: -1, Metadata: &metadata}},
	}}
	attempt := func() int16 {
		return only(only(send[*kmsg.OffsetCommitResponse](c, node, req).Topics).Partitions).ErrorCode
	}
	if c.leader(p) == anyNode {
		c.printf("%s", status(attempt()))
	} else { // the coordinator may not have heard of the topic yet
		c.printf("%s", status(c.retry(attempt)))
	}
}

// committed fetches a group's offset of one partition, or of all if the command names no topic.
func (c *command) committed() {
	var topics []kmsg.OffsetFetchRequestTopic
	if p := c.partition(); c.has("topic") {
		topics = []kmsg.OffsetFetchRequestTopic{{Topic: p.topic, Partitions: []int32{p.index}}}
	}
	resp, _ := c.fetchOffsets(topics)
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			c.printf("%s %d: %s offset=%d metadata=%q", t.Topic, p.Partition, status(p.ErrorCode), p.Offset, *cmp.Or(p.Metadata, new("")))
		}
	}
	slices.Sort(c.out)
}
