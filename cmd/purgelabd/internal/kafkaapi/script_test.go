package kafkaapi_test

import (
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/cmd/purgelabd/internal/servertest"
)

// TestScripts replays the request scripts on purgelabd, and compares its responses with the
// recorded ones of Apache Kafka. TestScriptsOnKafka verifies and re-records those responses.
func TestScripts(t *testing.T) {
	if flag.Lookup("rewrite").Value.String() == "true" {
		t.Skip("only Apache Kafka may rewrite the scripts")
	}
	runScripts(t, servertest.Start(t, servertest.Options{}).Nodes[0].Kafka)
}

func runScripts(t *testing.T, addr string) {
	datadriven.Walk(t, "testdata/scripts", func(t *testing.T, path string) {
		s := &script{wire: dial(t, addr), members: map[string]*scriptMember{}}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			command := scriptCommands[d.Cmd]
			require.NotNil(t, command, "%s: unknown command", d.Pos)
			s.TestData, s.out = d, nil
			command(s)
			return strings.Join(s.out, "\n")
		})
	})
}

var scriptCommands = map[string]func(*script){
	"create-topic": (*script).createTopic, "delete-topic": (*script).deleteTopic,
	"produce": (*script).produce, "fetch": (*script).fetch, "offsets": (*script).offsets, "timestamps": (*script).timestamps,
	"delete-records": (*script).deleteRecords, "commit": (*script).commit, "committed": (*script).committed,
	"create-topics": (*script).createTopics, "delete-topics": (*script).deleteTopics, "configs": (*script).configs, "cluster": (*script).cluster,
	"join": (*script).join, "sync": (*script).sync, "await": (*script).await, "heartbeat": (*script).heartbeat, "leave": (*script).leave,
	"describe": (*script).describe, "list-groups": (*script).listGroups, "delete-group": (*script).deleteGroup, "delete-offset": (*script).deleteOffset,
}

// script runs one command of a test script. The command's arguments "topic" and "p" name a
// partition.
type script struct {
	*wire
	*datadriven.TestData
	members map[string]*scriptMember
	out     []string
}

func (s *script) printf(format string, args ...any) {
	s.out = append(s.out, fmt.Sprintf(format, args...))
}

func (s *script) text(key string) (value string) {
	if s.HasArg(key) {
		s.ScanArgs(s.t, key, &value)
	}
	return value
}

func (s *script) parse(text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	require.NoError(s.t, err, s.Pos)
	return n
}

func (s *script) number(key string, otherwise int64) int64 {
	if !s.HasArg(key) {
		return otherwise
	}
	return s.parse(s.text(key))
}

func (s *script) partition() int32 { return int32(s.number("p", 0)) }

// createTopic runs the script command that creates a topic. Each input line is a topic setting.
func (s *script) createTopic() {
	topic := kmsg.CreateTopicsRequestTopic{Topic: s.text("topic"), NumPartitions: int32(s.number("partitions", 1)), ReplicationFactor: int16(s.number("replicas", 1))}
	for _, setting := range strings.Fields(s.Input) {
		name, value, _ := strings.Cut(setting, "=")
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	code := s.wire.createTopic(topic, s.HasArg("validate-only"))
	if code == 0 && !s.HasArg("validate-only") {
		s.awaitTopic(topic.Topic, max(topic.NumPartitions, 1))
	}
	s.printf("%s", errorName(code))
}

func (s *script) deleteTopic() {
	code := s.wire.deleteTopic(s.text("topic"))
	eventually(s.t, "the deletion", func() bool { return s.listOffset(s.text("topic"), 0, -1).ErrorCode != 0 })
	s.printf("%s", errorName(code))
}

// createTopics sends one CreateTopics request for all topic names in the script command's input.
func (s *script) createTopics() {
	req := &kmsg.CreateTopicsRequest{TimeoutMillis: 30_000, ValidateOnly: s.HasArg("validate-only")}
	for _, name := range strings.Fields(s.Input) {
		req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 1, ReplicationFactor: 1})
	}
	for _, t := range s.do(req).(*kmsg.CreateTopicsResponse).Topics {
		if t.ErrorCode == 0 && !req.ValidateOnly {
			s.awaitTopic(t.Topic, 1)
		}
		s.printf("%s: %s", t.Topic, errorName(t.ErrorCode))
	}
	slices.Sort(s.out)
}

func (s *script) deleteTopics() {
	for _, t := range s.do(&kmsg.DeleteTopicsRequest{TopicNames: strings.Fields(s.Input), TimeoutMillis: 30_000}).(*kmsg.DeleteTopicsResponse).Topics {
		s.printf("%s: %s", *t.Topic, errorName(t.ErrorCode))
	}
	slices.Sort(s.out)
}

// configs sends DescribeConfigs for the settings named in the script command's input. It asks about
// a broker if the command has the argument "broker", and otherwise about the command's topic.
func (s *script) configs() {
	asked := kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: s.text("topic"), ConfigNames: strings.Fields(s.Input)}
	if s.HasArg("broker") {
		asked.ResourceType, asked.ResourceName = kmsg.ConfigResourceTypeBroker, s.text("broker")
	}
	answer := s.do(&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{asked}}).(*kmsg.DescribeConfigsResponse).Resources[0]
	for _, c := range answer.Configs {
		s.printf("%s=%s %s %s", c.Name, *c.Value, c.ConfigType, c.Source)
	}
	slices.Sort(s.out)
	s.printf("%s", errorName(answer.ErrorCode))
}

func (s *script) cluster() {
	resp := s.do(&kmsg.DescribeClusterRequest{EndpointType: int8(s.number("endpoints", 1))}).(*kmsg.DescribeClusterResponse)
	s.printf("%s controller=%d has-id=%t", errorName(resp.ErrorCode), resp.ControllerID, resp.ClusterID != "")
	for _, b := range resp.Brokers {
		s.printf("broker %d: this-address=%t", b.NodeID, fmt.Sprintf("%s:%d", b.Host, b.Port) == s.RemoteAddr().String())
	}
}

// produce sends one batch. Its records are written [key:]value@timestamp.
func (s *script) produce() {
	var records []kmsg.Record
	for _, word := range strings.Fields(s.Input) {
		value, timestamp, _ := strings.Cut(word, "@")
		r := kmsg.Record{Value: []byte(value), TimestampDelta64: s.parse(timestamp)}
		if key, value, ok := strings.Cut(value, ":"); ok {
			r.Key, r.Value = []byte(key), []byte(value)
		}
		records = append(records, r)
	}
	batch := newBatch(records...)
	if s.HasArg("producer") {
		batch.ProducerID, batch.ProducerEpoch, batch.FirstSequence = s.number("producer", 0), int16(s.number("epoch", 0)), int32(s.number("sequence", 0))
	}
	req := produceRequest(s.text("topic"), batch)
	sent := &req.Topics[0].Partitions[0]
	req.Acks, sent.Partition = int16(s.number("acks", -1)), s.partition()
	if s.HasArg("flip-bit") {
		sent.Records[len(sent.Records)-2] ^= 1
	}
	p := produced(s.do(req))[0]
	s.printf("%s offset=%d", errorName(p.ErrorCode), p.BaseOffset)
}

func (s *script) fetch() {
	offset := s.number("offset", 0)
	req := fetchRequest(s.text("topic"), 1<<20, offset)
	req.Topics[0].Partitions[0].Partition = s.partition()
	p := fetched(s.do(req))[0]
	s.printf("%s start=%d high-watermark=%d", errorName(p.ErrorCode), p.LogStartOffset, p.HighWatermark)
	if p.ErrorCode == 0 {
		for _, r := range recordsOf(s.t, p, offset) {
			s.printf("%d %s@%d", r.Offset, r.Value, r.Timestamp.UnixMilli())
		}
	}
}

func (s *script) offsets() {
	earliest, latest := s.listOffset(s.text("topic"), s.partition(), -2), s.listOffset(s.text("topic"), s.partition(), -1)
	s.printf("%s earliest=%d latest=%d", errorName(max(earliest.ErrorCode, latest.ErrorCode)), earliest.Offset, latest.Offset)
}

func (s *script) timestamps() {
	for _, word := range strings.Fields(s.Input) {
		p := s.listOffset(s.text("topic"), s.partition(), s.parse(word))
		s.printf("%s: %s offset=%d timestamp=%d", word, errorName(p.ErrorCode), p.Offset, p.Timestamp)
	}
}

// deleteRecords sends one request, with a topic, a partition and a cutoff per line.
func (s *script) deleteRecords() {
	req := &kmsg.DeleteRecordsRequest{TimeoutMillis: 30_000}
	for line := range strings.Lines(s.Input) {
		f := strings.Fields(line)
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != f[0] {
			req.Topics = append(req.Topics, kmsg.DeleteRecordsRequestTopic{Topic: f[0]})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, kmsg.DeleteRecordsRequestTopicPartition{Partition: int32(s.parse(f[1])), Offset: s.parse(f[2])})
		if f[0] == "__consumer_offsets" {
			s.awaitCoordinator()
		}
	}
	for _, t := range s.do(req).(*kmsg.DeleteRecordsResponse).Topics {
		for _, p := range t.Partitions {
			s.printf("%s %d: %s low-watermark=%d", t.Topic, p.Partition, errorName(p.ErrorCode), p.LowWatermark)
		}
	}
	slices.Sort(s.out)
}

func (s *script) commit() {
	s.awaitCoordinator()
	metadata := strings.Repeat(s.text("metadata"), int(s.number("repeat", 1)))
	req := commitRequest(s.text("group"), s.text("topic"), s.partition(), s.number("offset", 0), metadata)
	m := s.member()
	req.MemberID, req.InstanceID, req.Generation = m.id, m.instance, s.generation(m)
	s.printf("%s", errorName(s.wire.commit(req)))
}

// committed fetches a group's committed offset for one partition, or for all partitions if the
// script command names no topic.
func (s *script) committed() {
	s.awaitCoordinator()
	req := &kmsg.OffsetFetchRequest{Group: s.text("group")}
	if s.HasArg("topic") {
		req.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: s.text("topic"), Partitions: []int32{s.partition()}}}
	}
	for _, t := range s.do(req).(*kmsg.OffsetFetchResponse).Topics {
		for _, p := range t.Partitions {
			s.printf("%s %d: %s offset=%d metadata=%q", t.Topic, p.Partition, errorName(p.ErrorCode), p.Offset, *p.Metadata)
		}
	}
	slices.Sort(s.out)
}
